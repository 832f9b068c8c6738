import * as iam from 'aws-cdk-lib/aws-iam';
import * as lambda from 'aws-cdk-lib/aws-lambda';
import type * as logs from 'aws-cdk-lib/aws-logs';
import { Duration } from 'aws-cdk-lib/core';
import { Construct } from 'constructs';
import { grantLogs } from './deployment-logs.ts';
import { type FunctionName, functionCode, functionNames, runtime } from './function-code.ts';

/** Properties of `Functions`. */
export interface FunctionsProps {
  readonly logGroup: logs.ILogGroup;
}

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
    this.#functions = new Map(functionNames.map((name) => [name, this.#make(name, code, props.logGroup)]));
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

function pascal(name: string): string {
  return name.replace(/(?:^|-)([a-z])/g, (_, letter: string) => letter.toUpperCase());
}
