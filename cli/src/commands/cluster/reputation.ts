import type { ReputationView } from '@skep/contract';
import { countOf } from '@skep/contract/words';
import type { Command } from 'commander';
import type { Perform } from '../../basics/context.ts';
import { formatBytes, formatDuration, formatTable, printable } from '../../basics/terminal/format.ts';
import { type ClusterFlags, clusterCommand, connectToCluster } from '../../operations/daemon/connect.ts';

export function reputationCommand(perform: Perform): Command {
  return clusterCommand('reputation')
    .description('Show which peers a node trusts or has banned, and why')
    .argument('<node>', 'node name, such as peer-1')
    .action((slot: string, flags: ClusterFlags) =>
      perform(flags, async (context) => {
        const { api, cluster } = await connectToCluster(context, flags);
        const view = await api.getReputation({ params: { cluster, slot } });
        context.output.result({ node: slot, ...view });
        for (const line of reputationLines(slot, view)) context.output.line(line);
      }),
    );
}

/** Formats a node's reputation table and its bans for the terminal. */
export function reputationLines(slot: string, view: ReputationView): string[] {
  const peers = view.peers.map((peer) => [
    `${nameOf(peer)}${peer.isOnParole ? ' (on parole)' : ''}`,
    ...[peer.priority, peer.direct, peer.reported, peer.sentBytes].map(formatBytes),
    peer.witnesses.map((witness) => `${nameOf(witness)} (${formatBytes(witness.credit)})`).join(', ') || '-',
  ]);
  const bans = view.bans.map((ban) => [nameOf(ban), formatDuration(ban.endsInMs), ban.reason]);
  const legend = `PRIORITY = DIRECT (what the peer gave to ${slot}) + REPORTED (credit from witnesses)`;
  return [
    `${slot} uses the policy ${view.policy}. It rates ${countOf(view.peerCount, 'peer')} and has ${countOf(view.banCount, 'ban')}.`,
    ...section(
      ['PEER', 'PRIORITY', 'DIRECT', 'REPORTED', 'SENT TO IT', 'MAIN WITNESSES'],
      peers,
      view.peerCount,
    ),
    ...(peers.length > 0 ? ['', legend] : []),
    ...section(['BANNED', 'ENDS IN', 'REASON'], bans, view.banCount),
  ].map(printable);
}

function section(header: readonly string[], rows: readonly string[][], total: number): string[] {
  if (rows.length === 0) return [];
  return [
    '',
    ...formatTable(header, rows),
    ...(total > rows.length ? [`and ${total - rows.length} more`] : []),
  ];
}

function nameOf({ slot, address }: { slot?: string; address: string }): string {
  return slot ?? address;
}
