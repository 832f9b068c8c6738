/**
 * Keeps the build of a clone up to date. Each build has its own folder in `cli/dist`, because running programs
 * may still load files of an older one.
 */
import {
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';

interface BuildRecord {
  /** Relative to `cli/dist`. */
  readonly folder: string;
  /** Relative to the repository root. Folders are listed too, so that a new file starts a build. */
  readonly sources: readonly string[];
}

export const root = dirname(import.meta.dirname);
export const testCode = /\.test\.ts$|\/(testing|testdata|fixtures)(\/|$)|compliance/;

const dist = join(root, 'cli/dist');
const recordFile = join(dist, 'bundle.json');
const sourcePatterns = [
  '*/{src,app,worker}/**',
  '{scenarios,charts}/**',
  '*/package.json',
  'tools/build.ts',
  // npm's hidden lockfile represents all dependencies.
  'node_modules/.package-lock.json',
];
/** How long to keep a build that no process uses, so that `skep upgrade --back` can return to it. */
const KEPT_MS = 7 * 24 * 3_600_000;

/** Returns the folder of the build, after a new build if a source has changed. Rejects if that build fails. */
export async function currentBuild(): Promise<string> {
  return join(dist, currentFolder() ?? (await rebuild()));
}

function currentFolder(): string | undefined {
  try {
    const { folder, sources } = JSON.parse(readFileSync(recordFile, 'utf8')) as BuildRecord;
    const builtMs = statSync(recordFile).mtimeMs;
    const isCurrent = sources.every((path) => statSync(`${root}/${path}`).mtimeMs < builtMs);
    return isCurrent ? folder : undefined;
  } catch {
    return undefined;
  }
}

async function rebuild(): Promise<string> {
  const startedAt = new Date();
  // Import on demand, because most starts need no build.
  const { randomBytes } = await import('node:crypto');
  const { buildCommand } = await import('./build.ts');
  const folder = randomBytes(8).toString('hex');
  const sources = globSync(sourcePatterns, { cwd: root }).filter((path) => !testCode.test(path));
  mkdirSync(join(dist, folder), { recursive: true });
  await buildCommand(join(dist, folder));
  const draft = join(dist, `${folder}.json`);
  writeFileSync(draft, JSON.stringify({ folder, sources } satisfies BuildRecord));
  // Use the start time, so that a file edited during the build triggers another build.
  utimesSync(draft, startedAt, startedAt);
  renameSync(draft, recordFile);
  await removeOldBuilds();
  return folder;
}

/** Each process of a build has the path of one of its files in its command line. */
async function removeOldBuilds(): Promise<void> {
  const { allCommandLines } = await import('@skep/host/process-identity');
  const commandLines = allCommandLines();
  for (const name of readdirSync(dist)) {
    const path = join(dist, name);
    if (commandLines.some((line) => line.includes(`/dist/${name}/`)))
      utimesSync(path, new Date(), new Date());
    // Another build may be renaming or removing the file.
    const modifiedMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Date.now();
    if (Date.now() - modifiedMs > KEPT_MS) rmSync(path, { recursive: true, force: true });
  }
}
