/** The code of the Lambda functions, which is one asset for all of them. */
import { createHash } from 'node:crypto';
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import * as lambda from 'aws-cdk-lib/aws-lambda';
import { AssetHashType } from 'aws-cdk-lib/core';
import { isPackaged } from './packaged.ts';

/** Each function's code is in lambdas/src/<name>/handler.ts. */
export const functionNames = [
  'build',
  'deploy',
  'run-tests',
  'teardown',
  'watchdog',
  'reap',
  'lifecycle',
] as const;
export type FunctionName = (typeof functionNames)[number];

export const runtime = lambda.Runtime.NODEJS_24_X;

/** An installed package has the bundled code, so it needs neither esbuild nor the functions' dependencies. */
export function functionCode(): lambda.Code {
  if (isPackaged) return lambda.Code.fromAsset(join(import.meta.dirname, '../functions'));
  const tryBundle = (outdir: string) => {
    cpSync(currentBundle(), outdir, { recursive: true });
    return true;
  };
  return lambda.Code.fromAsset(handlersFolder(), {
    assetHashType: AssetHashType.OUTPUT,
    // The CDK requires an image, but uses Docker only if `tryBundle` returns false.
    bundling: { image: runtime.bundlingImage, local: { tryBundle } },
  });
}

const load = createRequire(import.meta.filename);
const handlersFolder = () => dirname(load.resolve('@skep/lambdas/instance-boot'));

/** Returns a folder in `lambdas/dist`. Bundling takes seconds, so it happens only after a source has changed. */
function currentBundle(): string {
  const root = join(handlersFolder(), '../..');
  const sources = globSync(['*/src/**/*.ts', '*/package.json', 'package-lock.json'], { cwd: root }).sort();
  const hash = createHash('sha256').update(readFileSync(import.meta.filename));
  for (const path of sources) hash.update(`${path}\0`).update(readFileSync(join(root, path)));
  const dist = join(root, 'lambdas/dist');
  const folder = join(dist, `bundle-${hash.digest('hex')}`);
  if (existsSync(folder)) return folder;

  mkdirSync(dist, { recursive: true });
  const draft = mkdtempSync(join(dist, 'draft-'));
  try {
    bundleFunctions(draft);
    renameSync(draft, folder);
  } catch (error) {
    rmSync(draft, { recursive: true });
    // Another synthesis may have been quicker.
    if (!existsSync(folder)) throw error;
  }
  for (const other of globSync(join(dist, 'bundle-*')))
    if (other !== folder) rmSync(other, { recursive: true, force: true });
  return folder;
}

/** Bundles all functions into one existing folder, so that they share common modules. Works only in the repository. */
export function bundleFunctions(outdir: string): void {
  const { buildSync } = load('esbuild') as typeof import('esbuild');
  const folder = handlersFolder();
  const { outputFiles } = buildSync({
    absWorkingDir: join(folder, '../..'),
    entryPoints: functionNames.map((name) => ({ in: join(folder, name, 'handler.ts'), out: name })),
    // Source maps have paths relative to this folder. With the real one, the hash would depend on its place.
    outdir: '.',
    write: false,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    splitting: true,
    platform: 'node',
    target: 'node24',
    format: 'esm',
    mainFields: ['module', 'main'],
    sourcemap: true,
    sourcesContent: false,
    logLevel: 'warning',
    // CommonJS packages load Node's own modules with `require`.
    banner: {
      js: "import { createRequire } from 'node:module';const require = createRequire(import.meta.url);",
    },
  });
  for (const { path, contents } of outputFiles) writeFileSync(join(outdir, basename(path)), contents);
}
