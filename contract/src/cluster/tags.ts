/** Tags: values that a program tells all other nodes, such as its peer id. */

import * as z from 'zod';
import { OwnMetricName } from './strategy.ts';

/** Every node receives the tags of all nodes, so the nodes of a cluster share `clusterBytes` equally. */
const tagLimits = { count: 20, valueBytes: 1_024, clusterBytes: 2 ** 20 };

const bytesOf = (text: string) => new TextEncoder().encode(text).length;

const VALUE_HINT = `The value of a tag must be a text of up to ${tagLimits.valueBytes} bytes`;
const TagValue = z
  .string({ error: VALUE_HINT })
  .refine((text) => bytesOf(text) <= tagLimits.valueBytes, VALUE_HINT);

export const Tags = z
  .record(OwnMetricName, TagValue, {
    error: 'Name a tag with letters, digits and underscores, and start in lower case, such as peerId',
  })
  .refine((tags) => Object.keys(tags).length <= tagLimits.count, `Use at most ${tagLimits.count} tags`);
export type Tags = z.infer<typeof Tags>;

/** Applies the tags that a program has printed, where `null` removes one. `nodes` is the size of its cluster. */
export function changeTags(
  before: Tags,
  printed: object,
  nodes: number,
): { tags: Tags } | { advice: string } {
  const entries = Object.entries({ ...before, ...printed }).filter(([, value]) => value !== null);
  const { data: tags, error } = Tags.safeParse(Object.fromEntries(entries));
  if (error) return { advice: error.issues[0]!.message };
  const maxBytes = Math.floor(tagLimits.clusterBytes / nodes);
  if (bytesOf(Object.values(tags).join('')) <= maxBytes) return { tags };
  return {
    advice: `Among ${nodes} nodes, the tags of each can have ${maxBytes} bytes. Print fewer or shorter tags`,
  };
}
