/** The earlier releases, and real copies of them. A copy needs the repository's history. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Finished, type Running, startCli } from 'skep/testing';
import { root } from '../../tools/current-build.ts';

export const FORMAT_1 = '4efb16c0';
export const FORMAT_2 = '0cddb55c';
/** The release 0.2.0. It gives a cluster the format 3 only if that cluster uses a new field. */
export const FORMAT_3 = 'dd45cee8';
/** Their stored data must open. */
export const releases = [FORMAT_1, FORMAT_2, FORMAT_3];
/** The only release whose running software must work with this version. */
export const PREVIOUS = FORMAT_3;
export const PREVIOUS_VERSION = '0.2.0';

/** A path in the files that `record.ts` has saved from a release. */
export const fixture = (release: string, ...path: string[]): string =>
  join(import.meta.dirname, 'fixtures', release, ...path);

/**
 * Returns a folder with the release's sources, which shares this checkout's dependencies. Later calls reuse
 * it.
 */
export function checkoutOf(release: string): string {
  const folder = join(tmpdir(), `skep-release-${release}-${hash('sha256', root).slice(0, 8)}`);
  if (existsSync(folder)) return folder;
  const draft = mkdtempSync(`${folder}.`);
  execFileSync('bash', ['-o', 'pipefail', '-c', 'git archive "$0" | tar -xC "$1"', release, draft], {
    cwd: root,
  });
  mkdirSync(join(draft, 'node_modules'));
  for (const name of readdirSync(join(root, 'node_modules')).filter((each) => each !== '.cache')) {
    const [from, to] = [root, draft].map((each) => join(each, 'node_modules', name)) as [string, string];
    // The workspaces are relative links, which must lead to the copy.
    if (['@skep', 'skep', '.package-lock.json'].includes(name))
      cpSync(from, to, { recursive: true, verbatimSymlinks: true });
    else symlinkSync(from, to);
  }
  try {
    renameSync(draft, folder);
  } catch {
    // Another test was faster.
    rmSync(draft, { recursive: true });
  }
  return folder;
}

/** Starts the `skep` command of a release. */
export function startRelease(
  release: string,
  args: readonly string[],
  state: string,
  env?: Record<string, string>,
): Running {
  return startCli(args, state, env, [], { script: join(checkoutOf(release), 'cli/bin/skep.js') });
}

export const runRelease = (...given: Parameters<typeof startRelease>): Promise<Finished> =>
  startRelease(...given).finished;

/** Builds the image of a release, and returns its name. */
export function imageOf(release: string): string {
  const script = join(root, 'test/containers/image.ts');
  return execFileSync(process.execPath, [script, 'plain', checkoutOf(release)], { encoding: 'utf8' }).trim();
}
