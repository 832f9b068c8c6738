/** The CDK app. It defines one stack from the context keys in ../lib/deployment-context.ts. */
import { Annotations, App } from 'aws-cdk-lib/core';
import { readDeployment, readText } from '../lib/deployment-context.ts';
import { SkepStack } from '../lib/skep-stack.ts';

// A stack trace would follow the reason of a failed deployment, and hide it. The CDK warns if cdk.json has this key.
const app = new App({ context: { 'aws:cdk:disable-creation-stack-traces': true } });
try {
  const { props, ...deployment } = readDeployment(app.node.getAllContext(), readText);
  const stack = new SkepStack(app, 'Skep', {
    ...props,
    ...deployment,
    description: 'A Skep cluster: control API, Lambda functions and launch templates',
  });
  // Annotate the stack instead of throwing, so that `cdk destroy` still works.
  if (props.expiresAt !== undefined && Date.parse(props.expiresAt) <= Date.now())
    Annotations.of(stack).addError(`expiresAt is in the past: ${props.expiresAt}. Choose a later time.`);
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n`);
  process.exit(1);
}
