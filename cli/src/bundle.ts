/**
 * Bundles Skep's programs into `cli/dist`, and rebuilds them when a source file changes. Without the bundle,
 * Node spends a third of the startup time finding and loading modules.
 */
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, renameSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

interface Bundle {
  /** Relative to `cli/dist`. */
  readonly folder: string;
  /** Input files, relative to the repository root. npm's lockfile represents all dependencies. */
  readonly sources: readonly string[];
}

const root = join(import.meta.dirname, '../..');
const dist = join(root, 'cli/dist');
const record = join(dist, 'bundle.json');
const packages = 'node_modules/.package-lock.json';
/** How long to keep old bundles, which running programs may still need. `keepBundle` resets the age. */
const KEPT_MS = 7 * 24 * 3_600_000;
/** Packages that are not bundled: they are large and rarely used, or contain non-JavaScript files. */
const external = [
  '@aws-sdk/*',
  '@peculiar/x509',
  'cpu-features',
  'dockerode',
  'esbuild',
  'reflect-metadata',
  'ssh2',
  'swagger-ui-dist',
];

/** Returns the path of the bundled CLI, and builds it if needed. Rejects if the build fails. */
export async function bundledCommandLine(): Promise<string> {
  const folder = currentFolder() ?? (await build());
  return join(dist, folder, 'skep.mjs');
}

function currentFolder(): string | undefined {
  try {
    const { folder, sources } = JSON.parse(readFileSync(record, 'utf8')) as Bundle;
    const builtMs = statSync(record).mtimeMs;
    const isCurrent = sources.every((path) => statSync(join(root, path)).mtimeMs < builtMs);
    return isCurrent ? folder : undefined;
  } catch {
    return undefined;
  }
}

async function build(): Promise<string> {
  const startedAt = new Date();
  const esbuild = await import('esbuild');
  const folder = randomBytes(8).toString('hex');
  const { metafile } = await esbuild.build({
    entryPoints: {
      skep: join(root, 'cli/src/command-line.ts'),
      'control-api': join(root, 'server/src/main.ts'),
      supervisor: join(root, 'cli/src/daemon/supervisor.ts'),
      'sim-worker': join(root, 'cli/src/run/sim-worker-main.ts'),
    },
    outdir: join(dist, folder),
    outExtension: { '.js': '.mjs' },
    ...{ bundle: true, splitting: true, platform: 'node', target: 'node24', format: 'esm' },
    ...{ absWorkingDir: root, external, logLevel: 'silent', metafile: true },
    // Define `require`, which ES modules lack. Bundled CommonJS packages need it for Node's own modules.
    banner: {
      js: "import { createRequire as requireFrom } from 'node:module';const require = requireFrom(import.meta.url);",
    },
  });
  // Stop esbuild's child process, which would otherwise run until this process exits.
  await esbuild.stop();
  const sources = Object.keys(metafile.inputs).filter((path) => !path.startsWith('node_modules/'));
  const bundle: Bundle = { folder, sources: [...sources, 'cli/src/bundle.ts', packages] };
  const draft = join(dist, `${folder}.json`);
  writeFileSync(draft, JSON.stringify(bundle));
  // Use the start time, so that a file edited during the build triggers another build.
  utimesSync(draft, startedAt, startedAt);
  renameSync(draft, record);
  removeOld(folder);
  return folder;
}

function removeOld(current: string): void {
  for (const name of readdirSync(dist)) {
    const path = join(dist, name);
    const isOld = Date.now() - statSync(path).mtimeMs > KEPT_MS;
    if (isOld && name !== current && path !== record) rmSync(path, { recursive: true, force: true });
  }
}
