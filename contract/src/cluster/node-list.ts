/** The list of nodes that programs get. A command only names its version, and the agent fetches what it lacks. */
import * as z from 'zod';
import { Address, SlotName } from './identity.ts';

/** A hash of the list's content. It therefore stays valid when the control API restarts. */
export const NodeListVersion = z.string().regex(/^[0-9a-f]{16}$/);

const ListedNode = z.object({
  name: SlotName,
  group: z.string(),
  address: Address.shape.host,
  /** Set for an open node. */
  publicAddress: Address.shape.host.optional(),
  region: z.string().optional(),
  /** The control API has checked these. It would be slow if each agent checked the tags of all nodes again. */
  tags: z.record(z.string(), z.string()),
  /** Set in a cluster with a topology. */
  neighbours: z.array(z.string()).optional(),
});
export type ListedNode = z.infer<typeof ListedNode>;

const UnchangedNodes = z
  .object({ start: z.int().min(0), end: z.int().min(0) })
  .describe('The nodes of the list `from` at the positions from `start` up to, but not including, `end`.');

export const NodeListParts = z
  .object({ parts: z.array(z.union([ListedNode, UnchangedNodes])) })
  .meta({ id: 'NodeListParts' });
export type NodeListParts = z.infer<typeof NodeListParts>;

/** Describes `nodes` in terms of an older list. A node counts as unchanged if both lists hold the same object. */
export function listParts(
  older: readonly ListedNode[],
  nodes: readonly ListedNode[],
): NodeListParts['parts'] {
  const positions = new Map(older.map((node, position) => [node, position]));
  const parts: NodeListParts['parts'] = [];
  for (const node of nodes) {
    const start = positions.get(node);
    const last = parts.at(-1);
    if (start === undefined) parts.push(node);
    else if (last !== undefined && 'end' in last && last.end === start) last.end += 1;
    else parts.push({ start, end: start + 1 });
  }
  return parts;
}

/** The inverse of `listParts`. */
export function applyListParts(older: readonly ListedNode[], parts: NodeListParts['parts']): ListedNode[] {
  return parts.flatMap((part) => ('end' in part ? older.slice(part.start, part.end) : part));
}
