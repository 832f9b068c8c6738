/** Shapes the network of the node in which this process runs. */
export { connectKernel } from './helper.ts';
