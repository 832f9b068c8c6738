import { estimateOnAws, priceOnAws } from './estimates.ts';
import type { Runner } from './runner.ts';

export const awsRunner: Runner = {
  name: 'aws',
  nodeIs: 'an EC2 instance',
  estimate: estimateOnAws,
  price: priceOnAws,
  usesStack: true,
  run: async (context, _, options) => (await import('../aws/remote-runs.ts')).runOnAws(context, options),
  runStudy: async (...call) => (await import('../aws/remote-runs.ts')).runStudyOnAws(...call),
  demo: async (context, options) => (await import('../demo/aws-stage.ts')).awsStage(context, options),
};
