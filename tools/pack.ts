/**
 * Builds the tarballs that users install: `npm run pack -- [--to FOLDER] [PACKAGE...]`. By default, all of them go to the root.
 *
 * Node does not run TypeScript below node_modules. So each package is assembled in a temporary folder, with JavaScript and its
 * own package.json. The command and the constructs get a bundle, and a library gets its compiled modules.
 */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { build } from 'esbuild';
import { buildCommand, external } from './build.ts';
import { root, testCode } from './current-build.ts';

interface Workspace {
  readonly folder: string;
  readonly manifest: {
    readonly name: string;
    readonly version?: string;
    readonly exports: Record<string, string>;
    readonly bin?: Record<string, string>;
    readonly dependencies?: Record<string, string>;
  };
}

const OUTPUT = './dist/package/';
const PACKAGES = ['skep', '@skep/p2p-core', '@skep/sim', '@skep/infra'];
/** Only the packed packages declare this. A clone installs its own Node, so npm's warnings would be wrong there. */
const engines = { node: '>=24' };

/**
 * Workspaces that a package must share with the user's code. A simulated Host throws `HostError`, and
 * `instanceof` would fail with two copies. These are not declared as peer dependencies, because npm would
 * look for a missing peer on the registry.
 */
const installedByUser: Record<string, string[]> = { '@skep/sim': ['@skep/host', '@skep/p2p-core'] };

const readJson = (path: string) => JSON.parse(readFileSync(path, 'utf8'));
const writeJson = (path: string, value: unknown) =>
  writeFileSync(path, `${JSON.stringify(value, null, 2)}\n`);

/** Writes a package into the current folder. */
async function assemble(name: string): Promise<void> {
  const { workspaces, dependencies } = resolveDependencies(name);
  const { folder, manifest } = [...workspaces][0]!;
  let fields: object;
  if (manifest.bin) fields = await packCommand(folder, manifest.bin, dependencies);
  else if (manifest.name === '@skep/infra') fields = await packConstructs(manifest, dependencies);
  else fields = packLibrary(manifest, workspaces);
  cpSync(join(root, 'LICENSE'), 'LICENSE');
  cpSync(join(folder, 'README.md'), 'README.md');
  const files = ['dist/package'];
  writeJson('package.json', { ...manifest, scripts: undefined, engines, dependencies, ...fields, files });
}

/** Returns the fields that change in package.json. The build contains most of the dependencies. */
async function packCommand(
  folder: string,
  bin: Record<string, string>,
  dependencies: Record<string, string>,
) {
  // The AWS SDK's packages would be two thirds of an installation. A clone leaves them out of its build, to save time.
  const installed = external.filter((name) => name !== '@aws-sdk');
  await buildCommand(resolve(OUTPUT), { external: installed, mainFields: ['module', 'main'] });
  cpSync(join(folder, 'bin'), `${OUTPUT}bin`, { recursive: true });
  await addImageSource();
  const needed = Object.entries(dependencies).filter(([name]) => installed.includes(name));
  return { exports: {}, bin: compiledPaths(bin, OUTPUT), dependencies: Object.fromEntries(needed) };
}

/** Returns the fields that change in package.json. */
function packLibrary(manifest: Workspace['manifest'], workspaces: Iterable<Workspace>) {
  // No @skep package is on a registry, so the library contains the workspaces that it needs.
  for (const workspace of workspaces) {
    const { name } = workspace.manifest;
    compile(workspace, resolve(OUTPUT, name === manifest.name ? '.' : `node_modules/${name}`));
  }
  const exports = compiledPaths(manifest.exports, OUTPUT);
  if (manifest.name === '@skep/p2p-core') {
    forwardHost(`${OUTPUT}internal/host`, '@skep/host');
    exports['./internal/*'] = `${OUTPUT}internal/*/index.js`;
  }
  if (manifest.name === '@skep/sim')
    forwardHost(`${OUTPUT}node_modules/@skep/host`, '@skep/p2p-core/internal/host');
  return { exports };
}

/**
 * Returns the fields that change in package.json. A project from `cdk init` is CommonJS, and its Jest loads no ES modules. ES
 * modules can import CommonJS, so this one format serves both, as it does for aws-cdk-lib.
 */
async function packConstructs(
  { name, version }: Workspace['manifest'],
  { '@aws-cdk/toolkit-lib': toolkit, yaml, zod }: Record<string, string>,
) {
  const [own] = resolveDependencies(name).workspaces;
  const typesOnly = { emitDeclarationOnly: true };
  compile(own!, resolve(OUTPUT), typesOnly);
  for (const workspace of resolveDependencies('@skep/contract').workspaces)
    compile(workspace, resolve(OUTPUT, 'node_modules', workspace.manifest.name), typesOnly);
  writeJson(join(OUTPUT, 'package.json'), { name, version, type: 'commonjs' });
  await build({
    absWorkingDir: own!.folder,
    entryPoints: { index: 'lib/index.ts', app: 'bin/skep.ts' },
    outdir: resolve(OUTPUT, 'lib'),
    bundle: true,
    platform: 'node',
    target: 'node22',
    format: 'cjs',
    external: ['aws-cdk-lib', 'constructs', 'yaml', 'zod'],
    define: { 'import.meta.dirname': '__dirname', 'import.meta.filename': '__filename' },
    logOverride: { 'empty-import-meta': 'error' },
  });
  const { bundleFunctions } = await import('@skep/infra/function-code');
  mkdirSync(join(OUTPUT, 'functions'));
  bundleFunctions(resolve(OUTPUT, 'functions'));
  await addImageSource();
  // `skep aws deploy` uses this file, and the CDK's toolkit beside it.
  writeJson(join(OUTPUT, 'cdk.json'), { ...readJson(join(root, 'cdk.json')), app: 'node lib/app.js' });
  const main = `${OUTPUT}lib/index.js`;
  const exports = { '.': main, './cdk.json': `${OUTPUT}cdk.json` };
  const dependencies = { '@aws-cdk/toolkit-lib': toolkit, yaml, zod };
  return { type: 'commonjs', main, exports, engines: { node: '>=22' }, dependencies };
}

/**
 * Writes a package to `folder` that has the entry points of `@skep/host`, and re-exports each one from `source`.
 * The packed simulator uses two of them to reach the copy of the Host that is inside the packed p2p-core.
 */
function forwardHost(folder: string, source: string): void {
  const entries = Object.keys(compiledPaths(readJson(join(root, 'host/package.json')).exports, './'));
  for (const entry of entries) {
    mkdirSync(join(folder, entry), { recursive: true });
    for (const file of ['index.js', 'index.d.ts'])
      writeFileSync(join(folder, entry, file), `export * from '${join(source, entry)}';\n`);
  }
  const exports = { '.': './index.js', './*': './*/index.js' };
  writeJson(join(folder, 'package.json'), { type: 'module', exports });
}

/** Returns the workspaces that go into a package, and all their third-party dependencies. */
function resolveDependencies(packageName: string) {
  const all = new Map<string, Workspace>();
  for (const folder of readJson(join(root, 'package.json')).workspaces) {
    const manifest = readJson(join(root, folder, 'package.json'));
    all.set(manifest.name, { folder: join(root, folder), manifest });
  }
  const workspaces = new Set([all.get(packageName)!]);
  const dependencies: Record<string, string> = {};
  // This loop also visits the workspaces that it adds.
  for (const { manifest } of workspaces) {
    for (const [name, version] of Object.entries(manifest.dependencies ?? {})) {
      if (installedByUser[packageName]?.includes(name)) continue;
      if (all.has(name)) workspaces.add(all.get(name)!);
      else if ((dependencies[name] ?? version) === version) dependencies[name] = version;
      else throw new Error(`Workspaces need ${name} ${dependencies[name]} and ${version}. Use one version.`);
    }
  }
  return { workspaces, dependencies };
}

/** Compiles a workspace's TypeScript to `outDir` and copies its other files there. Skips test code. */
function compile({ folder, manifest }: Workspace, outDir: string, options = {}): void {
  mkdirSync(outDir, { recursive: true });
  const files: string[] = [];
  for (const name of globSync('{bin,lib,src}/**', { cwd: folder })) {
    const path = join(folder, name);
    if (testCode.test(name) || statSync(path).isDirectory()) continue;
    if (name.endsWith('.ts')) files.push(path);
    else cpSync(path, join(outDir, name));
  }
  const project = join(outDir, 'tsconfig.json');
  writeJson(project, {
    extends: join(root, 'tsconfig.json'),
    // `npm run check` checks the types.
    compilerOptions: {
      noEmit: false,
      incremental: false,
      noCheck: true,
      declaration: true,
      rootDir: folder,
      outDir,
      ...options,
    },
    files,
    include: [],
  });
  execFileSync(process.execPath, [join(root, 'node_modules/typescript/bin/tsc'), '-p', project], {
    stdio: 'inherit',
  });
  rmSync(project);
  const { name, version, exports } = manifest;
  writeJson(join(outDir, 'package.json'), {
    name,
    version,
    type: 'module',
    exports: compiledPaths(exports, './'),
  });
}

function compiledPaths(paths: Record<string, string>, prefix: string): Record<string, string> {
  return Object.fromEntries(
    Object.entries(paths)
      .filter(([, path]) => !testCode.test(path))
      .map(([name, path]) => [name, path.replace('./', prefix).replace(/\.ts$/, '.js')]),
  );
}

/** Adds the Docker build context of Skep's image, for CodeBuild and for `--registry`. */
async function addImageSource(): Promise<void> {
  const { FileSystem } = await import('aws-cdk-lib/core');
  const { sourceFilter } = await import('@skep/infra/image-builder');
  const source = resolve(OUTPUT, 'image-source');
  mkdirSync(source);
  FileSystem.copyDirectory(root, source, sourceFilter(root));
}

const { values, positionals } = parseArgs({ options: { to: { type: 'string' } }, allowPositionals: true });
const destination = resolve(values.to ?? root);
const unknown = positionals.find((name) => !PACKAGES.includes(name));
if (unknown !== undefined) {
  console.error(`There is no package ${unknown}. Choose from ${PACKAGES.join(', ')}.`);
  process.exit(2);
}
for (const folder of [destination, join(root, 'dist')]) mkdirSync(folder, { recursive: true });
for (const name of positionals.length > 0 ? positionals : PACKAGES) {
  // TypeScript finds the types of the dependencies only below the root.
  const staging = mkdtempSync(join(root, 'dist', 'pack-'));
  try {
    process.chdir(staging);
    await assemble(name);
    execFileSync('npm', ['pack', '--loglevel=error', '--pack-destination', destination], {
      stdio: 'inherit',
    });
  } finally {
    process.chdir(root);
    rmSync(staging, { recursive: true });
  }
}
