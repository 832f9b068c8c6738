import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename, dirname, join } from 'node:path';
import { AssetHashType, Duration } from 'aws-cdk-lib';
import * as iam from 'aws-cdk-lib/aws-iam';
import * as lambda from 'aws-cdk-lib/aws-lambda';
import type * as logs from 'aws-cdk-lib/aws-logs';
import { Construct } from 'constructs';
import { grantLogs } from './deployment-logs.ts';
import { isPackaged } from './packaged.ts';

/** Each function's code is in lambdas/src/<name>/handler.ts. */
export type FunctionName = 'build' | 'deploy' | 'run-tests' | 'teardown' | 'watchdog' | 'reap' | 'lifecycle';

/** Properties of `Functions`. */
export interface FunctionsProps {
  readonly logGroup: logs.ILogGroup;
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
    const code = functionCode();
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

/** An installed package has the bundled code, so it needs neither esbuild nor the functions' dependencies. */
function functionCode(): lambda.Code {
  if (isPackaged) return lambda.Code.fromAsset(join(import.meta.dirname, '../functions'));
  const tryBundle = (outdir: string) => {
    bundleFunctions(outdir);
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

/** Bundles all functions into one existing folder, so that they share common modules. Works only in the repository. */
export function bundleFunctions(outdir: string): void {
  const { buildSync } = load('esbuild') as typeof import('esbuild');
  const folder = handlersFolder();
  const { outputFiles } = buildSync({
    absWorkingDir: join(folder, '../..'),
    entryPoints: names.map((name) => ({ in: join(folder, name, 'handler.ts'), out: name })),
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

function pascal(name: string): string {
  return name.replace(/(?:^|-)([a-z])/g, (_, letter: string) => letter.toUpperCase());
}
