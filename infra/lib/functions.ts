import { existsSync, writeFileSync } from 'node:fs';
import { basename, join, parse } from 'node:path';
import { fileURLToPath } from 'node:url';
import { AssetHashType, Duration } from 'aws-cdk-lib';
import * as iam from 'aws-cdk-lib/aws-iam';
import * as lambda from 'aws-cdk-lib/aws-lambda';
import type * as logs from 'aws-cdk-lib/aws-logs';
import { Construct } from 'constructs';
import { buildSync } from 'esbuild';
import { grantLogs } from './deployment-logs.ts';

/** Each function's code is in lambdas/src/<name>/handler.ts. */
export type FunctionName = 'build' | 'deploy' | 'run-tests' | 'teardown' | 'watchdog' | 'reap' | 'lifecycle';

/** Properties of `Functions`. */
export interface FunctionsProps {
  readonly logGroup: logs.ILogGroup;
  /**
   * Path of a Skep checkout from which to bundle the functions.
   * @default - the code that comes with this package
   */
  readonly source?: string;
}

const runtime = lambda.Runtime.NODEJS_24_X;
/** Lambda's maximum, for functions that wait for slow operations. */
const maxTimeout = Duration.minutes(15);

const descriptions: Record<FunctionName, { readonly description: string; readonly timeout: Duration }> = {
  build: { description: 'Builds container images unless they already exist', timeout: maxTimeout },
  deploy: { description: 'Launches machines', timeout: maxTimeout },
  'run-tests': { description: 'Runs self-tests on every node', timeout: maxTimeout },
  teardown: { description: 'Terminates machines', timeout: maxTimeout },
  watchdog: { description: 'Heals clusters while the control API is down', timeout: Duration.minutes(2) },
  reap: { description: 'Removes expired or orphaned resources', timeout: Duration.minutes(5) },
  lifecycle: {
    description: 'Builds and deploys on stack creation, and tears down on stack deletion',
    timeout: maxTimeout,
  },
};

const names = Object.keys(descriptions) as FunctionName[];

/**
 * The deployment's Lambda functions, each with its own role. At first a role may only write
 * logs. `Cluster` and the other constructs grant further permissions.
 *
 * @example
 * // Let a role of your own start the self-tests of a cluster.
 * const { functions } = new Cluster(stack, 'Bees');
 * functions.get('run-tests').grantInvoke(role);
 */
export class Functions extends Construct {
  readonly #functions: ReadonlyMap<FunctionName, lambda.Function>;

  constructor(scope: Construct, id: string, props: FunctionsProps) {
    super(scope, id);
    const code = bundle(props.source);
    this.#functions = new Map(names.map((name) => [name, this.#make(name, code, props.logGroup)]));
  }

  get(name: FunctionName): lambda.Function {
    return this.#functions.get(name)!;
  }

  get all(): readonly lambda.Function[] {
    return [...this.#functions.values()];
  }

  #make(name: FunctionName, code: lambda.Code, logGroup: logs.ILogGroup): lambda.Function {
    const role = new iam.Role(this, `${pascal(name)}Role`, {
      assumedBy: new iam.ServicePrincipal('lambda.amazonaws.com'),
      description: descriptions[name].description,
    });
    grantLogs(role, logGroup);
    return new lambda.Function(this, pascal(name), {
      ...descriptions[name],
      code,
      handler: `${name}.handler`,
      runtime,
      architecture: lambda.Architecture.ARM_64,
      memorySize: 512,
      role,
      logGroup,
      environment: { NODE_OPTIONS: '--enable-source-maps' },
    });
  }
}

/** Bundles all functions into one archive, so that esbuild runs once and they share common modules. */
function bundle(source: string | undefined): lambda.Code {
  // The handlers are TypeScript in the repository and JavaScript in an installed package.
  const { dir, ext } =
    source === undefined
      ? parse(fileURLToPath(import.meta.resolve('@skep/lambdas/instance-boot')))
      : { dir: join(source, 'lambdas/src'), ext: '.ts' };
  const entryPoints = names.map((name) => ({
    in: join(dir, name, `handler${ext}`),
    out: name,
  }));
  for (const { in: entry, out: name } of entryPoints)
    if (!existsSync(entry)) throw new Error(`The handler of the function ${name} is missing: ${entry}`);
  const tryBundle = (outdir: string) => {
    const { outputFiles } = buildSync({
      absWorkingDir: join(dir, '../..'),
      entryPoints,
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
    return true;
  };
  return lambda.Code.fromAsset(dir, {
    assetHashType: AssetHashType.OUTPUT,
    // The CDK requires an image, but uses Docker only if `tryBundle` returns false.
    bundling: { image: runtime.bundlingImage, local: { tryBundle } },
  });
}

function pascal(name: string): string {
  return name.replace(/(?:^|-)([a-z])/g, (_, letter: string) => letter.toUpperCase());
}
