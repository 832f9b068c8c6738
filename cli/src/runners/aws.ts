import { estimateOnAws, priceOnAws } from './estimates.ts';
import type { Runner } from './runner.ts';

export const awsRunner: Runner = {
  name: 'aws',
  nodeIs: 'an EC2 instance',
  estimate: estimateOnAws,
  price: priceOnAws,
  demo: async (context, options) => (await import('../demo/aws-stage.ts')).awsStage(context, options),
};
