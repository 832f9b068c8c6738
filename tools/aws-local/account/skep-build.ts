/**
 * Builds Skep's image from the source that a deployment has uploaded, and pushes it. It uses the tests' build and not
 * the buildspec, so unchanged source already has an image, and changed source finds most layers in Docker's cache.
 */
import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { buildCommand, type Flavor, imageExists, imageName } from '../../../test/containers/image.ts';
import { localRepository, runCommand } from './buildspec-runner.ts';
import type { BuildJob } from './front/builds.ts';

const execute = promisify(execFile);

export type Program = 'agent' | 'control-api';

/** `account` has the variables that lead to the emulated account. The program `broken` crashes when it starts. */
export async function buildSkepImage(
  job: BuildJob,
  account: Readonly<Record<string, string>>,
  flavor: Flavor,
  broken?: Program,
): Promise<void> {
  const source = await mkdtemp(join(tmpdir(), 'skep-codebuild-'));
  try {
    await unpack(`${account.AWS_ENDPOINT_URL}/${job.source}`, source);
    const image = imageName(flavor, source);
    const command = buildCommand(flavor, source).map((word) => `'${word}'`);
    if (!imageExists(image)) await runCommand(job, command.join(' '), source, process.env);
    const result = broken ? await withBroken(broken, image) : image;
    await push(result, `${localRepository(job, account)}:${job.environment.SKEP_IMAGE_TAG}`, job.signal);
  } finally {
    await rm(source, { recursive: true, force: true });
  }
}

/** Adds one layer to the image, and returns the id of the result. */
async function withBroken(program: Program, image: string): Promise<string> {
  const crash = `throw new Error("The ${program} is broken.");`;
  const building = execute('docker', ['build', '--quiet', '-']);
  building.child.stdin!.end(
    `FROM ${image}\nUSER 0\nRUN sed --in-place --follow-symlinks '1a ${crash}' /usr/local/bin/${program}\nUSER 10001:10001\n`,
  );
  return (await building).stdout.trim();
}

async function unpack(url: string, folder: string): Promise<void> {
  const answer = await fetch(url);
  if (!answer.ok) throw new Error(`S3 returned ${answer.status} for the source ${url}`);
  const archive = join(folder, 'source.zip');
  await writeFile(archive, await answer.bytes());
  // The emulator already needs Python, but `unzip` may be missing.
  await execute('python3', ['-m', 'zipfile', '--extract', archive, folder]);
}

async function push(image: string, name: string, signal: AbortSignal): Promise<void> {
  await execute('docker', ['tag', image, name]);
  try {
    await execute('docker', ['push', '--quiet', name], { signal });
  } finally {
    await execute('docker', ['rmi', '--no-prune', name]);
  }
}
