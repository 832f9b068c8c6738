/**
 * The Lambda functions of a deployment, each with a role of its own. What a function may do is granted by the constructs
 * that own what it touches; here each has its program, its environment, its log, and the right to write there.
 */
import { existsSync } from 'node:fs';
import { join, parse } from 'node:path';
import { fileURLToPath } from 'node:url';
import { AssetHashType, Duration } from 'aws-cdk-lib';
import * as iam from 'aws-cdk-lib/aws-iam';
import * as lambda from 'aws-cdk-lib/aws-lambda';
import { Construct } from 'constructs';
import { buildSync } from 'esbuild';
import { deploymentLogs } from './deployment-logs.ts';

/** Each lives in lambdas/src/<name>/handler.ts. */
export type FunctionName = 'build' | 'deploy' | 'run-tests' | 'teardown' | 'watchdog' | 'reap' | 'lifecycle';

export interface FunctionsProps {
  /**
   * Directory with the workspaces of Skep.
   * @default - the repository that this package lies in
   */
  readonly source?: string;
}

const runtime = lambda.Runtime.NODEJS_24_X;
/** Lambda's own limit: deploy, teardown, build and tests wait for what they began. */
const waits = Duration.minutes(15);

/** After this long, CloudFormation gives up on the function `lifecycle`, which answers within its own time. */
export const lifecycleTimeout = waits.plus(Duration.minutes(1));

const descriptions: Record<FunctionName, { readonly description: string; readonly timeout: Duration }> = {
  build: { description: 'Builds the image of a source, or finds the one there is', timeout: waits },
  deploy: { description: 'Launches machines: it alone may', timeout: waits },
  'run-tests': { description: 'Has every node test itself', timeout: waits },
  teardown: { description: 'Ends machines: it may, and the reaper', timeout: waits },
  watchdog: { description: 'Heals in place of a control API that is gone', timeout: Duration.minutes(2) },
  reap: { description: 'Ends what is past its time to live, or orphaned', timeout: Duration.minutes(5) },
  lifecycle: {
    description: 'Builds and deploys as a stack is made, tears down as it ends',
    timeout: waits,
  },
};

const names = Object.keys(descriptions) as FunctionName[];

export class Functions extends Construct {
  readonly #functions: ReadonlyMap<FunctionName, lambda.Function>;

  constructor(scope: Construct, id: string, props: FunctionsProps = {}) {
    super(scope, id);
    const code = bundle(props.source);
    this.#functions = new Map(names.map((name) => [name, this.#make(name, code)]));
  }

  get(name: FunctionName): lambda.Function {
    return this.#functions.get(name)!;
  }

  get all(): readonly lambda.Function[] {
    return [...this.#functions.values()];
  }

  #make(name: FunctionName, code: lambda.Code): lambda.Function {
    const logGroup = deploymentLogs(this, `${pascal(name)}Logs`);
    const role = new iam.Role(this, `${pascal(name)}Role`, {
      assumedBy: new iam.ServicePrincipal('lambda.amazonaws.com'),
      description: descriptions[name].description,
    });
    logGroup.grantWrite(role);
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

/** One archive for all functions: esbuild starts once, and they share the files that several of them import. */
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
    if (!existsSync(entry)) throw new Error(`the function ${name} has no program: ${entry} is missing`);
  const tryBundle = (outdir: string) => {
    buildSync({
      ...{ absWorkingDir: join(dir, '../..'), entryPoints, outdir, outExtension: { '.js': '.mjs' } },
      ...{ bundle: true, splitting: true, platform: 'node', target: 'node24', format: 'esm' },
      ...{ mainFields: ['module', 'main'], sourcemap: true, sourcesContent: false, logLevel: 'warning' },
      // CommonJS packages load Node's own modules with `require`.
      banner: {
        js: "import { createRequire } from 'node:module';const require = createRequire(import.meta.url);",
      },
    });
    return true;
  };
  return lambda.Code.fromAsset(dir, {
    assetHashType: AssetHashType.OUTPUT,
    // CDK runs the image only if `tryBundle` gives false.
    bundling: { image: runtime.bundlingImage, local: { tryBundle } },
  });
}

function pascal(name: string): string {
  return name.replace(/(?:^|-)([a-z])/g, (_, letter: string) => letter.toUpperCase());
}
