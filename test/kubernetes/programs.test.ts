/** The life of a program in pods, with and without the right to shape the network. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { describeDebugging } from '../cli/program-debugging.ts';
import { describeProgramLife } from '../cli/program-life.ts';
import { describeTopology } from '../cli/program-topology.ts';
import { createNamespace } from './cluster.ts';
import { labImage } from './lab.ts';

const runIn = (standard: 'restricted' | 'privileged') => async (args: string[]) => {
  const [image, { name, remove }] = await Promise.all([labImage(), createNamespace(standard)]);
  const state = mkdtempSync(join(tmpdir(), 'skep-state-'));
  try {
    return await runCli([...args, '--runner', 'kubernetes', '--namespace', name, '--image', image], state);
  } finally {
    rmSync(state, { recursive: true });
    await remove();
  }
};

describeTopology('pods', { run: runIn('privileged') });
describeProgramLife('commands in pods with kernel shaping', { run: runIn('privileged') });
describeProgramLife('images in restricted pods', {
  run: runIn('restricted'),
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
