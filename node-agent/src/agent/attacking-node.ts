/**
 * The node of a peer that attacks its own cluster. The agent receives this as a component, so that ordinary
 * agents never load the attacks.
 */
import type { AttackConfig } from '@skep/contract';
import type { Host } from '@skep/host';
import type { Node, NodeOptions } from '@skep/p2p-core';
import { createAttacker } from '@skep/p2p-core/attacks';
import type { Service } from '../ports/service.ts';

/** Starts the node, and returns it with the service that tells it its targets. Rejects like `createNode`. */
export async function startAttackingNode(
  host: Host,
  options: NodeOptions,
  attack: AttackConfig,
): Promise<{ node: Node; service: Service }> {
  const { node, setRoster } = await createAttacker({ host }, options, attack);
  const service: Service = {
    apply: (commands) =>
      setRoster(commands.find((command) => command.kind === 'attack') ?? { accomplices: [], targets: [] }),
    close() {},
  };
  return { node, service };
}
