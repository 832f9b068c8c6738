import type { Runner } from './runner.ts';

export const awsRunner: Runner = {
  name: 'aws',
  nodeIs: 'an EC2 instance',
  demo: async (context, options) => (await import('../demo/aws-stage.ts')).awsStage(context, options),
};
