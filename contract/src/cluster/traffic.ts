/** The traffic that the kernel counts on a node with kernel shaping. */
import * as z from 'zod';
import { Address } from './identity.ts';

/** Keeps the reports and the samples of a large cluster small. */
export const MAX_SENDERS = 32;
const Bytes = z.number().min(0);

export const NodeTraffic = z
  .strictObject({
    sentBytes: Bytes,
    receivedBytes: Bytes,
    from: z
      .record(Address.shape.host, Bytes)
      .refine((each) => Object.keys(each).length <= MAX_SENDERS, 'too many senders')
      .describe(`The recent bytes per second from each of the ${MAX_SENDERS} busiest senders, by address.`),
  })
  .meta({
    id: 'NodeTraffic',
    description: 'Whole IP packets since the machine started, without Skep’s own.',
  });
export type NodeTraffic = z.infer<typeof NodeTraffic>;
