/** Checks the Lamport clocks: in the merged log of all nodes, no effect comes before its cause. */
import { Causes, CONTROL_API_NODE, originOf } from '@skep/contract';
import type { NewEvent } from '@skep/control-api';
import type { Invariant } from './invariant.ts';

/** The events of one cluster. A new cluster with the same name gets a new log. */
interface Log {
  readonly causes: Causes<NewEvent>;
  /** The latest event of each origin (a machine or the control API). */
  readonly newest: Map<string, NewEvent>;
}

export function effectsAreStampedAfterTheirCauses(): Invariant {
  const logs = new Map<string, Log>();
  return {
    id: 'an effect has a later timestamp than its cause',
    onEvent(world, event) {
      const log = logs.get(event.clusterUid) ?? { causes: new Causes(), newest: new Map() };
      logs.set(event.clusterUid, log);
      const origin = originOf(event);
      // The previous event of the same origin is also a cause.
      const before = log.newest.get(origin);
      log.newest.set(origin, event);
      const pairs = log.causes.add(event);
      // Skip the previous event if two control APIs have run. They share an origin, but not a Lamport clock.
      const hasOneClock = origin !== CONTROL_API_NODE || !world.control.hadSecond;
      if (before !== undefined && hasOneClock) pairs.push({ cause: before, effect: event });
      const wrong = pairs.find(({ cause, effect }) => cause.lamport >= effect.lamport);
      return wrong === undefined
        ? undefined
        : `${describeEvent(wrong.effect)} follows from ${describeEvent(wrong.cause)}`;
    },
  };
}

function describeEvent(event: NewEvent): string {
  return `${event.kind} of ${originOf(event)} (timestamp ${event.lamport})`;
}
