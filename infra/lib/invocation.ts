/** Permission to invoke functions. Unlike the CDK's grant, it has no wildcard for versions and aliases. */
import * as iam from 'aws-cdk-lib/aws-iam';
import type * as lambda from 'aws-cdk-lib/aws-lambda';

export function grantInvoke(grantee: iam.IGrantable, called: readonly lambda.IFunction[]): void {
  grantee.grantPrincipal.addToPrincipalPolicy(invokeStatement(called));
}

export function invokeStatement(called: readonly lambda.IFunction[]): iam.PolicyStatement {
  return new iam.PolicyStatement({
    sid: 'Invoke',
    actions: ['lambda:InvokeFunction'],
    resources: called.map(({ functionArn }) => functionArn),
  });
}
