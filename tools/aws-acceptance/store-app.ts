/** Skep's own CDK app with two parameters added. The role of the group `db` may read one of them. */
import { StringParameter } from 'aws-cdk-lib/aws-ssm';
import { App } from 'aws-cdk-lib/core';
import { readDeployment, readText } from '../../infra/lib/deployment-context.ts';
import { SkepStack } from '../../infra/lib/skep-stack.ts';

const app = new App();
const { props, ...deployment } = readDeployment(app.node.getAllContext(), readText);
const stack = new SkepStack(app, 'Skep', { ...props, ...deployment });

const addParameter = (name: string) =>
  new StringParameter(stack, name, { parameterName: `/${stack.stackName}/${name}`, stringValue: name });

addParameter('granted').grantRead(stack.cluster.roleOf('db'));
addParameter('other');
