/**
 * Keeps the build of a clone up to date. Each build has its own folder in `cli/dist`, because running programs
 * may still load files of an older one.
 */
import { dirname, join, relative } from 'node:path';

// Each start of a clone runs this file, and `import` would load the promise and stream parts of the module too.
const {
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} = process.getBuiltinModule('node:fs');

interface BuildRecord {
  /** Relative to `cli/dist`. */
  readonly folder: string;
  /** Relative to the repository root. Folders are listed too, so that a new file starts a build. */
  readonly sources: readonly string[];
  /** The shorter lists of the programs that use only some of the sources. */
  readonly sourcesOf: Readonly<Record<string, readonly string[]>>;
}

export const root = dirname(import.meta.dirname);
export const testCode = /\.test\.ts$|\/(testing|testdata|fixtures)(\/|$)|compliance/;

const dist = join(root, 'cli/dist');
const recordFile = join(dist, 'bundle.json');
/** npm's hidden lockfile represents all dependencies. */
const settingsPatterns = [
  '*/package.json',
  relative(root, join(import.meta.dirname, 'build.ts')),
  'node_modules/.package-lock.json',
];
const sourcePatterns = ['*/{src,app,worker}/**', '{scenarios,charts}/**', ...settingsPatterns];
/** How long to keep old builds. `keepBuild` in the command resets the age of a build that is in use. */
const KEPT_MS = 7 * 24 * 3_600_000;

/**
 * Returns the folder of the build, after a new build if a source has changed. Rejects if that build fails.
 * With the file name of a `program`, the other files in the folder may be out of date.
 */
export async function currentBuild(program = ''): Promise<string> {
  return join(dist, currentFolder(program) ?? (await rebuild()));
}

function currentFolder(program: string): string | undefined {
  try {
    const { folder, sources, sourcesOf } = JSON.parse(readFileSync(recordFile, 'utf8')) as BuildRecord;
    const builtMs = statSync(recordFile).mtimeMs;
    const isCurrent = (sourcesOf[program] ?? sources).every(
      (path) => statSync(`${root}/${path}`).mtimeMs < builtMs,
    );
    return isCurrent ? folder : undefined;
  } catch {
    return undefined;
  }
}

async function rebuild(): Promise<string> {
  const startedAt = new Date();
  const folder = process.getBuiltinModule('node:crypto').randomBytes(8).toString('hex');
  const sources = globSync(sourcePatterns, { cwd: root }).filter((path) => !testCode.test(path));
  mkdirSync(join(dist, folder), { recursive: true });
  // Import on demand, because most starts need no build.
  const { buildCommand } = await import('./build.ts');
  const inputs = await buildCommand(join(dist, folder));
  const sourcesOf = { 'transfer.cjs': [...inputs, ...globSync(settingsPatterns, { cwd: root })] };
  const draft = join(dist, `${folder}.json`);
  writeFileSync(draft, JSON.stringify({ folder, sources, sourcesOf } satisfies BuildRecord));
  // Use the start time, so that a file edited during the build triggers another build.
  utimesSync(draft, startedAt, startedAt);
  renameSync(draft, recordFile);
  removeOldBuilds();
  return folder;
}

function removeOldBuilds(): void {
  for (const name of readdirSync(dist)) {
    const path = join(dist, name);
    // Another build may be renaming or removing the file.
    const modifiedMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Date.now();
    if (Date.now() - modifiedMs > KEPT_MS) rmSync(path, { recursive: true, force: true });
  }
}
