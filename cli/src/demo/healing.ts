/** A pure reducer that derives the detection, election and redeployment times of one failure from events. */
import { type ClusterEvent, formatMachineId } from '@skep/contract';

export interface Kill {
  readonly slot: string;
  readonly generation: number;
  /** Wall-clock time just before the kill request. */
  readonly atMs: number;
  /** The term at the time of the kill. The next leader has a higher term. */
  readonly term: number;
}

/** Times are milliseconds since the kill, and undefined until the step happens. */
export interface Healing {
  readonly kill: Kill;
  readonly detectedMs?: number;
  /** Display name of the node or service that detected the failure. */
  readonly detectedBy?: string;
  readonly electedMs?: number;
  /** slot@generation, or `watchdog`. */
  readonly leader?: string;
  readonly term?: number;
  readonly redeployedMs?: number;
  readonly newGeneration?: number;
  /** The control API's last reason for rejecting the redeployment. The ring keeps retrying. */
  readonly refusal?: string;
}

export function beginHealing(kill: Kill): Healing {
  return { kill };
}

/** Applies an event. Returns the same object if the event is unrelated. */
export function advanceHealing(healing: Healing, event: ClusterEvent): Healing {
  const sinceMs = Math.max(0, event.atMs - healing.kill.atMs);
  switch (event.kind) {
    case 'member-dead':
    case 'node-dead': {
      if (healing.detectedMs !== undefined || !isAboutVictim(healing.kill, event)) return healing;
      const detectedBy = event.kind === 'node-dead' ? 'the control API' : (event.slot ?? 'the ring');
      return { ...healing, detectedMs: sinceMs, detectedBy };
    }
    case 'lease-granted': {
      const { term } = event.data;
      if (healing.electedMs !== undefined || typeof term !== 'number' || term <= healing.kill.term)
        return healing;
      return { ...healing, electedMs: sinceMs, term, leader: holderOf(event) };
    }
    case 'redeployment-refused': {
      if (event.slot !== healing.kill.slot && event.data.slot !== healing.kill.slot) return healing;
      const { reason, detail, code } = event.data;
      return { ...healing, refusal: String(reason ?? detail ?? code ?? 'refused') };
    }
    case 'redeployment-complete': {
      const generation = generationOf(event);
      if (healing.redeployedMs !== undefined || slotOf(event) !== healing.kill.slot) return healing;
      if (generation !== undefined && generation <= healing.kill.generation) return healing;
      return {
        ...healing,
        redeployedMs: sinceMs,
        newGeneration: generation ?? healing.kill.generation + 1,
      };
    }
    default:
      return healing;
  }
}

/** In `member-dead` events, `slot` is the reporting node and `data` identifies the dead member. */
function isAboutVictim({ slot, generation }: Kill, event: ClusterEvent): boolean {
  const name = formatMachineId({ slot, generation });
  if (event.kind === 'node-dead') return event.slot === slot && event.generation === generation;
  const { data } = event;
  return (
    Object.values(data).includes(name) ||
    ((data.slot === slot || data.member === slot) &&
      (data.generation === generation || data.memberGeneration === generation))
  );
}

function holderOf(event: ClusterEvent): string {
  if (typeof event.data.holder === 'string') return event.data.holder;
  if (event.slot === undefined) return 'watchdog';
  return event.generation === undefined
    ? event.slot
    : formatMachineId({ slot: event.slot, generation: event.generation });
}

function slotOf(event: ClusterEvent): string | undefined {
  return event.slot ?? (typeof event.data.slot === 'string' ? event.data.slot : undefined);
}

function generationOf(event: ClusterEvent): number | undefined {
  for (const value of [event.data.toGeneration, event.generation, event.data.generation]) {
    if (typeof value === 'number') return value;
  }
  return undefined;
}
