/** The life of a program in pods, with and without the right to shape the network. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { expect, it } from 'vitest';
import { runHungryProgram } from '../cli/hungry-program.ts';
import { describeDebugging } from '../cli/program-debugging.ts';
import { describeProgramLife } from '../cli/program-life.ts';
import { createNamespace } from './cluster.ts';
import { labImage } from './lab.ts';

const runRestricted = async (args: string[]) => {
  const [image, { name, remove }] = await Promise.all([labImage(), createNamespace()]);
  const state = mkdtempSync(join(tmpdir(), 'skep-state-'));
  try {
    return await runCli([...args, '--runner', 'kubernetes', '--namespace', name, '--image', image], state);
  } finally {
    rmSync(state, { recursive: true });
    await remove();
  }
};

describeProgramLife('images in restricted pods', {
  run: runRestricted,
  image: labImage,
  isRestricted: true,
});
describeDebugging('images in pods', {
  image: labImage,
  async prepare() {
    const [image, { name, remove }] = await Promise.all([labImage(), createNamespace('privileged')]);
    return { flags: ['--runner', 'kubernetes', '--namespace', name, '--image', image], remove };
  },
});

it.each(['command', 'image'])(
  'names the limit of memory at which the kernel killed its %s',
  async (kind) => {
    const image = kind === 'image' ? await labImage() : undefined;
    const { said } = await runHungryProgram(runRestricted, image);
    expect(said).toMatch(/kernel.* memory.* 512 MiB.*nodes\.resources\.limits\.memory/s);
  },
  600_000,
);
