/** The variables that tell a program which node it is, and where the others are. */
import type { MachineContext } from '../ports/service.ts';
import type { ListedProgram } from './node-lists.ts';

export function nodeVariables(
  { host, config }: Pick<MachineContext, 'host' | 'config'>,
  { group, groups, index, nodes, seed }: ListedProgram,
  ownAddress: string,
): Record<string, string> {
  const own = nodes.find(({ name }) => name === config.slot);
  const hash = host.compute.hash('sha256', new TextEncoder().encode(`${seed}/${config.slot}`));
  const peersOf = (name: string) =>
    nodes.flatMap((node) => (node.group === name ? node.address : [])).join(' ');
  const publicPeersOf = (name: string) =>
    nodes.flatMap((node) => (node.group === name ? (node.publicAddress ?? node.address) : [])).join(' ');
  const names = own?.neighbours;
  const neighbours = nodes.filter(({ name }) => names?.includes(name) ?? name !== config.slot);
  return {
    SKEP_SLOT: config.slot,
    SKEP_GENERATION: String(config.generation),
    SKEP_GROUP: group,
    SKEP_INDEX: String(index),
    SKEP_ADDRESS: ownAddress,
    SKEP_PUBLIC_ADDRESS: own?.publicAddress ?? ownAddress,
    SKEP_REGION: own?.region ?? '',
    SKEP_PEERS: peersOf(group),
    ...Object.fromEntries(groups.map((name) => [`SKEP_PEERS_${name.toUpperCase()}`, peersOf(name)])),
    ...Object.fromEntries(
      groups.map((name) => [`SKEP_PUBLIC_PEERS_${name.toUpperCase()}`, publicPeersOf(name)]),
    ),
    SKEP_NEIGHBOURS: neighbours.map(({ address }) => address).join(' '),
    // 31 bits fit the integers of every language.
    SKEP_SEED: String(new DataView(hash.buffer, hash.byteOffset).getUint32(0) >>> 1),
  };
}
