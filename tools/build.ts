/**
 * The one build step. It bundles Skep's programs and pages into one folder, where they find each other by name.
 * A clone runs it on demand (current-build.ts), the `skep` package contains its result (pack.ts), and the
 * Dockerfile runs this file with the folder as its argument.
 *
 * Without bundles, Node would spend a third of each program's startup time on finding and loading modules.
 */
import { createHash } from 'node:crypto';
import { cpSync, globSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { swaggerUiFiles } from '@skep/control-api/pages';
import { buildDashboard } from '@skep/dashboard';
import * as esbuild from 'esbuild';

const root = dirname(import.meta.dirname);

/** Packages that are not bundled: they are large and rarely used. */
export const external = ['@aws-sdk', '@peculiar/x509', 'dockerode', 'reflect-metadata'];

const serverPrograms = {
  'control-api': '@skep/server/main',
  'health-check': '@skep/node-agent/health-check',
};
const commandPrograms = {
  skep: 'skep/command-line',
  supervisor: 'skep/supervisor',
  'sim-worker': 'skep/sim-worker',
  'cdk-worker': 'skep/cdk-worker',
  'check-worker': '@skep/conformance/worker',
};

const pathOf = (specifier: string) => fileURLToPath(import.meta.resolve(specifier));

const shared = {
  bundle: true,
  platform: 'node',
  target: 'node24',
  external,
  absWorkingDir: root,
  logLevel: 'silent',
  metafile: true,
} as const;

/**
 * Builds the `skep` command and everything that it runs or serves. Rejects if a source has an error.
 * `options` apply to the programs that are ES modules.
 */
export async function buildCommand(folder: string, options: esbuild.BuildOptions = {}): Promise<void> {
  const { writePlayground } = await import('@skep/playground');
  await Promise.all([
    build(folder, { ...serverPrograms, ...commandPrograms }, options),
    writePlayground(join(folder, 'playground')),
  ]);
  for (const name of ['charts', 'cli/src/templates', 'cli/src/operations/container/Dockerfile'])
    cpSync(join(root, name), join(folder, basename(name)), { recursive: true });
  // Stop esbuild's child process, which would otherwise run until this process exits.
  await esbuild.stop();
}

/** Builds `programs`, the agent, their scripts, and the pages and scenarios of the control API. */
async function build(folder: string, programs: Record<string, string>, options = {}): Promise<void> {
  const [dashboard, ...bundles] = await Promise.all([
    buildDashboard(),
    esbuild.build({
      ...shared,
      ...options,
      entryPoints: Object.entries(programs).map(([out, specifier]) => ({ in: pathOf(specifier), out })),
      outdir: folder,
      outExtension: { '.js': '.mjs' },
      format: 'esm',
      define: { SKEP_BUILD: JSON.stringify(buildId()) },
      splitting: true,
      // Define `require`, which ES modules lack. Bundled CommonJS packages need it for Node's own modules.
      banner: {
        js: "import { createRequire as requireFrom } from 'node:module';const require = requireFrom(import.meta.url);",
      },
    }),
    esbuild.build({
      ...shared,
      entryPoints: [pathOf('@skep/node-agent/main')],
      outfile: join(folder, 'agent.cjs'),
      // Each node starts an agent. CommonJS starts about 20 ms faster than an ES module, but it has no `import.meta`.
      format: 'cjs',
      define: { 'import.meta.dirname': '__dirname' },
      logOverride: { 'empty-import-meta': 'error' },
      // Each process keeps the program's text in memory. Names stay, for stack traces.
      minifyWhitespace: true,
      lineLimit: 120,
      legalComments: 'none',
    }),
  ]);
  writeFileSync(join(folder, 'dashboard.html'), dashboard);
  const { resolve } = createRequire(pathOf('@skep/server/main'));
  const swaggerUi = Object.keys(swaggerUiFiles).map((name) => resolve(`swagger-ui-dist/${name}`));
  const scripts = globSync('linux/src/*/{*.sh,*.py,skep-network-helper}', { cwd: root }).map((path) =>
    join(root, path),
  );
  for (const path of [
    pathOf('@skep/control-api/page/docs.html'),
    ...swaggerUi,
    ...scripts,
    join(root, 'scenarios'),
  ])
    cpSync(path, join(folder, basename(path)), { recursive: true });
  const inputs = bundles.flatMap(({ metafile }) => Object.keys(metafile.inputs));
  const licenses = licensesOf([...inputs, ...swaggerUi.map((path) => relative(root, path))]);
  writeFileSync(join(folder, 'licenses.txt'), licenses);
}

/** A hash of the sources and of the dependencies' versions. Two clones of one commit get the same id. */
function buildId(): string {
  const exclude = [
    '**/*.test.ts',
    '**/*-compliance.ts',
    '**/{testing,testdata,fixtures,compliance,__pycache__}/**',
  ];
  const paths = globSync(['*/{src,app,worker}/**', 'package-lock.json'], { cwd: root, exclude });
  const hash = createHash('sha256');
  for (const path of paths.sort().filter((each) => statSync(join(root, each)).isFile()))
    hash.update(`${path}\0`).update(readFileSync(join(root, path)));
  return hash.digest('hex').slice(0, 12);
}

/** Returns the licences of the bundled packages, which each copy of their code must include. */
function licensesOf(inputs: readonly string[]): string {
  const packages = new Set(inputs.flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []));
  const files = [...packages].sort().flatMap((path) => globSync(`${path}/LICEN[CS]E*`, { cwd: root }));
  return files.map((file) => `${file}\n\n${readFileSync(join(root, file), 'utf8')}\n`).join('\n');
}

if (import.meta.main) await build(process.argv[2]!, serverPrograms);
