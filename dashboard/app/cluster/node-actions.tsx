/** The buttons on the card of a live cluster's node. */

import { traitsOf } from '@skep/contract/cluster/roles';
import type { NodeMoment } from '../model/moment.ts';
import { Action } from '../shell/dialog.tsx';
import { askFault, faultActions, reachesPrograms, refusalOf } from './faults.tsx';
import { showReputation } from './inspect.tsx';
import { showLog } from './log.tsx';
import { redeployNode, removeNode, restartNode, startNode, stopNode } from './operations.tsx';
import type { Player } from './player.ts';

export function NodeActions({ player, node: { slot, generation } }: { player: Player; node: NodeMoment }) {
  const { recording } = player;
  const { hasEngine, sharesFiles } = traitsOf(slot);
  const current = player.isFollowing.value ? recording.nodes.get(slot) : undefined;
  const isStoppable = current?.role === 'program' && recording.isLasting;
  const isDown = current?.stop || ['stopped', 'exited', 'failed'].includes(current?.program?.state ?? '');
  return (
    <div class="row">
      {player.may('injectFault') &&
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
      {isStoppable && !current.stop && player.may('stopNode') && (
        <Action onClick={() => stopNode(player, slot)}>Stop</Action>
      )}
      {isStoppable && isDown && player.may('startNode') && (
        <Action onClick={() => startNode(player, slot)}>Start</Action>
      )}
      {isStoppable && !isDown && player.may('restartNodes') && (
        <Action onClick={() => restartNode(player, current)}>Restart in turn</Action>
      )}
      {player.may('redeployNode') && <Action onClick={() => redeployNode(player, slot)}>Redeploy</Action>}
      {player.may('removeNode') && <Action onClick={() => removeNode(player, slot)}>Remove</Action>}
      {recording.kind.hasEngine && <Action onClick={() => showLog(player, slot, generation)}>Log</Action>}
      {sharesFiles && <Action onClick={() => showReputation(recording.name, slot)}>Reputation</Action>}
    </div>
  );
}
