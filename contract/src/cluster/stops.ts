/** An operator can stop a program until they start it again. See docs/how-to/operate-a-cluster.md. */
import * as z from 'zod';

/**
 * The latest stop or start of a node. Both the store and the node's disk keep it, because either can be older than the other.
 * The later `atMs` wins.
 */
export const DesiredState = z
  .object({ isStopped: z.boolean(), atMs: z.int().min(0).max(8.64e15) })
  .meta({ id: 'DesiredState', description: 'The latest request to stop or to start a program.' });
export type DesiredState = z.infer<typeof DesiredState>;

export function isLater(one: DesiredState | undefined, other: DesiredState | undefined): one is DesiredState {
  return one !== undefined && one.atMs > (other?.atMs ?? -1);
}
