/** Lets machines download the next version while their programs still run. */

import { hasMovedImage, type RunProgram } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';
import type { ClusterState } from '../state/decision.ts';
import { currentMachine } from '../state/decision.ts';
import { targetGroups, templateOf } from '../state/groups.ts';
import type { SlotRow } from '../state/rows.ts';
import { onlyRestarts, recordOf } from '../state/update-records.ts';
import { imageFor } from './image-pins.ts';

/** The image and the files that the running update will bring to a slot, if its machine can download them in advance. */
export function nextDownload(state: ClusterState, slot: SlotRow): RunProgram['next'] {
  const { about, update } = state;
  const wanted = targetGroups(about).get(slot.group)?.template;
  if (update?.state !== 'running' || !update.takesOutdated || wanted === undefined) return undefined;
  if (slot.role !== 'program' || onlyRestarts(update)) return undefined;
  if (recordOf(update, slot.slot).phase === 'to-remove') return undefined;
  const own = templateOf(state, slot);
  const isNew = own.machine.image !== wanted.machine.image || hasMovedImage(own, wanted);
  const pullsImage = about.pullsImages && own.machine.image && isNew;
  const image = pullsImage ? imageFor(wanted, currentMachine(state, slot)) : undefined;
  const packs = String(own.program.packs) === String(wanted.program.packs) ? undefined : wanted.program.packs;
  return (image ?? packs) === undefined
    ? undefined
    : defined({ update: update.id, specVersion: about.specVersion, image, packs });
}
