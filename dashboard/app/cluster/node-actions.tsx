/** The buttons on the card of a live cluster's node. */

import { traitsOf } from '@skep/contract/cluster/roles';
import type { NodeMoment } from '../model/moment.ts';
import { Action } from '../shell/dialog.tsx';
import { askFault, faultActions, reachesPrograms, refusalOf } from './faults.tsx';
import { showLog, showReputation } from './inspect.tsx';
import { redeployNode, removeNode, startNode, stopNode } from './operations.tsx';
import type { Player } from './player.ts';

export function NodeActions({ player, node: { slot, generation } }: { player: Player; node: NodeMoment }) {
  const { recording } = player;
  const { hasEngine, sharesFiles } = traitsOf(slot);
  const current = player.isFollowing.value ? recording.nodes.get(slot) : undefined;
  const mayStop = player.allowsActions && current?.role === 'program' && recording.isLasting;
  return (
    <div class="row">
      {player.allowsActions &&
        faultActions
          .filter(([kind]) => hasEngine || reachesPrograms(player, kind))
          .map(([kind, label]) => (
            <Action
              key={kind}
              kind={kind === 'crash' ? 'harm' : undefined}
              refusal={refusalOf(player, kind)}
              onClick={() => askFault(player, kind, [slot])}
            >
              {label}
            </Action>
          ))}
      {mayStop && !current.stop && <Action onClick={() => stopNode(player, slot)}>Stop</Action>}
      {mayStop &&
        (current.stop || ['stopped', 'exited', 'failed'].includes(current.program?.state ?? '')) && (
          <Action onClick={() => startNode(player, slot)}>Start</Action>
        )}
      {player.allowsActions && (recording.kind.electsLeader || current?.state !== 'serving') && (
        <Action onClick={() => redeployNode(player, slot)}>Redeploy</Action>
      )}
      {player.allowsActions && <Action onClick={() => removeNode(player, slot)}>Remove</Action>}
      {recording.kind.hasEngine && (
        <Action onClick={() => showLog(recording.name, slot, generation)}>Log</Action>
      )}
      {sharesFiles && <Action onClick={() => showReputation(recording.name, slot)}>Reputation</Action>}
    </div>
  );
}
