/** Runs on a node. Prints the SSM parameter that its argument names, or the SDK's name for the error. */
import { GetParameterCommand, SSMClient } from '@aws-sdk/client-ssm';

new SSMClient().send(new GetParameterCommand({ Name: process.argv[2] })).then(
  ({ Parameter }) => console.log(Parameter?.Value),
  (error: Error) => console.log(`${error.name}: ${error.message}`),
);
