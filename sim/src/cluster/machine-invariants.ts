/** Invariants for generations, launches, deaths and redeployment budgets. */
import { formatMachineId } from '@skep/contract';
import type { ClusterParts } from './cluster-parts.ts';
import type { Finding, Invariant } from './invariant.ts';
import type { Exchange } from './wire.ts';

export function oldGenerationsAreRefused(): Invariant {
  const stopRevisions = new Set<string>();
  /** The time of each slot's last replacement. */
  const replacedAtMs = new Map<string, number>();
  const currentOf = (world: ClusterParts, slot: string) => world.ledger.slots.get(slot)?.generation ?? 0;
  return {
    id: 'old generations are rejected',
    onCommit(world, change) {
      if (change.table === 'slots' && change.after && change.after.generation !== change.before?.generation)
        replacedAtMs.set(change.after.slot, world.nowMs);
      if (change.table === 'lease' && change.after?.holder?.kind === 'machine') {
        const { slot, generation } = change.after.holder;
        if (generation === currentOf(world, slot)) return undefined;
        return `the lease was granted to ${slot}@${generation}, but its slot is at generation ${currentOf(world, slot)}`;
      }
      if (change.table !== 'machines' || change.after === undefined || change.before === undefined) {
        return undefined;
      }
      const { slot, generation, state } = change.after;
      if (generation >= currentOf(world, slot) || (state !== 'joined' && state !== 'serving'))
        return undefined;
      return `${slot}@${generation} became ${state} after it was replaced`;
    },
    onRequest(world, request) {
      const { slot, generation } = request.machine;
      const fenced = generation < currentOf(world, slot);
      const name = formatMachineId(request.machine);
      // A replaced machine may keep reporting, but it must receive only the `stop` command.
      const checkReport = ({ commands, revision }: Exchange['answer']): Finding => {
        const stops = commands?.length === 1 && commands[0].kind === 'stop';
        if (stops) stopRevisions.add(revision);
        if (!fenced || stops || (commands === undefined && stopRevisions.has(revision))) return undefined;
        // Most reports write nothing. The control API answers them from memory, so it knows of a
        // replacement only after the store has confirmed the commit.
        if (world.nowMs - replacedAtMs.get(slot)! <= world.rows.maxLatencyMs) return undefined;
        return `a report from ${name} was accepted, but its slot is at generation ${currentOf(world, slot)}`;
      };
      return ({ status, answer }) => {
        if (status >= 300) return undefined;
        switch (request.kind) {
          case 'join':
            return fenced ? `${name} joined after it was replaced` : undefined;
          case 'report':
            return checkReport(answer);
          case 'lease':
            return fenced && answer.granted
              ? `${name} was granted the lease after it was replaced`
              : undefined;
          case 'redeployment': {
            if (fenced) return `${name} had been replaced, but was allowed to redeploy ${request.slot}`;
            if (answer.fromGeneration === request.generation) return undefined;
            // The target is still launching, so the control API returned the redeployment in progress.
            if (answer.toGeneration === request.generation) return undefined;
            return `${name} asked to replace ${request.slot}@${request.generation}, but generation ${answer.fromGeneration} was replaced`;
          }
        }
      };
    },
  };
}

/**
 * A second credential means either an impostor or a machine that lost its disk, including its votes. The
 * control API must reject both.
 */
export function oneCredentialPerMachine(): Invariant {
  const credentials = new Map<string, string>();
  return {
    id: 'a machine has one credential',
    onRequest(_world, request) {
      if (request.kind !== 'report') return undefined;
      const { authorization, attempt, uid } = request;
      const name = `${formatMachineId(request.machine)}, attempt ${attempt}`;
      return ({ status }) => {
        if (status >= 300) return undefined;
        const first = credentials.get(`${uid} ${name}`);
        if (first === undefined) credentials.set(`${uid} ${name}`, authorization);
        return first === undefined || first === authorization
          ? undefined
          : `reports from ${name} were accepted with two different credentials`;
      };
    },
  };
}

const BUDGET_WINDOW_MS = 60_000;
const defaultBudget = { perSlot: 4, perCluster: 20 };

/** Uses the control API's wall clock. If that clock jumps ahead, earlier redeployments no longer count. */
export function budgetsAreKept(): Invariant {
  const begun: { readonly uid: string; readonly slot: string; readonly atMs: number }[] = [];
  return {
    id: 'redeployments stay within their budget',
    onCommit(world, change) {
      if (change.table !== 'redeployments' || change.before !== undefined || change.after === undefined)
        return undefined;
      const { uid } = change;
      const { slot, times, askedBy } = change.after;
      // Redeployments by an operator or a restart fault do not count against the budget.
      if (askedBy.kind === 'operator' || askedBy.kind === 'fault') return undefined;
      begun.push({ uid, slot, atMs: times.acceptedMs });
      const recent = begun
        .filter((one) => one.uid === uid && one.atMs > times.acceptedMs - BUDGET_WINDOW_MS)
        .filter((one) => one.slot.startsWith('bootstrap-') === slot.startsWith('bootstrap-'));
      const ofSlot = recent.filter((one) => one.slot === slot).length;
      const {
        redeploymentsPerSlot = defaultBudget.perSlot,
        redeploymentsPerCluster = defaultBudget.perCluster,
      } = world.requestedSpec;
      const used = ofSlot === 1 ? new Set(recent.map((one) => one.slot)).size : recent.length;
      if (ofSlot <= redeploymentsPerSlot && used <= redeploymentsPerCluster) return undefined;
      return `within a minute ${slot} was redeployed ${ofSlot} times, and the nodes that share its budget ${recent.length} times`;
    },
  };
}

export function generationsGoOneByOne(): Invariant {
  return {
    id: 'a slot advances one generation at a time',
    onCommit(_world, change) {
      if (change.table !== 'slots' || change.after === undefined || change.before === undefined)
        return undefined;
      const step = change.after.generation - change.before.generation;
      return step === 0 || step === 1
        ? undefined
        : `${change.after.slot} went from generation ${change.before.generation} to ${change.after.generation}`;
    },
  };
}

export function oneMachinePerGeneration(): Invariant {
  return {
    id: 'at most one machine per slot and generation',
    onFleet(world, { ref, name }, change) {
      if (change === 'exited') return undefined;
      const twin = world.fleet
        .living()
        .find(
          (other) =>
            other.name !== name && other.ref.slot === ref.slot && other.ref.generation === ref.generation,
        );
      return twin && `${name} and ${twin.name} are both ${ref.slot}@${ref.generation}`;
    },
  };
}

export function oneMachinePerSlot(): Invariant {
  return {
    id: 'the old machine exits before the next one runs',
    onFleet(world, { ref, name }, change) {
      if (change !== 'booted') return undefined;
      const other = world.fleet
        .living()
        .find((machine) => machine.name !== name && machine.ref.slot === ref.slot);
      return (
        other &&
        `${ref.slot}@${ref.generation} booted while ${ref.slot}@${other.ref.generation} was still alive`
      );
    },
  };
}

/** A refused connection at a member's address counts as proof of its death, so the address must be its own. */
export function ringAddressesAreTrue(): Invariant {
  return {
    id: 'the ring knows each machine by its own address',
    onRequest(world, { kind, uid, machine }) {
      if (kind !== 'report' || uid !== world.ledger.uid || !world.fleet.options.ownAddresses)
        return undefined;
      const name = formatMachineId(machine);
      const listed = world.ledger.ring?.members.find((member) => formatMachineId(member) === name)?.address;
      const real = world.fleet.living().find(({ ref }) => formatMachineId(ref) === name)?.address;
      if (listed === undefined || real === undefined || listed.host === real) return undefined;
      return () => `${name} runs at ${real}, but the ring lists it at ${listed.host}`;
    },
  };
}

/** An impairment can justify a replacement for this long after it ends. */
const IMPAIRMENT_WINDOW_MS = 60_000;
/** A machine can seem silent for longer than it was impaired, because of lost probes and latency. */
const SLACK_MS = 1_000;

export function onlyTheDeadAreReplaced(): Invariant {
  return {
    id: 'a slow node is not replaced',
    onCommit(world, change) {
      if (change.table !== 'slots' || change.after === undefined || change.before === undefined)
        return undefined;
      if (change.after.generation === change.before.generation) return undefined;
      const { slot, generation } = change.before;
      // An operator or a restart fault replaces a live machine on purpose.
      const askedBy = world.ledger.redeployment(slot, change.after.generation)?.askedBy.kind;
      if (askedBy === 'operator' || askedBy === 'fault') return undefined;
      const machine = world.fleet
        .living()
        .find(({ ref }) => ref.slot === slot && ref.generation === generation);
      // A machine that rebooted was really down, so replacing it is correct.
      if (machine === undefined || machine.rebootedAtMs !== undefined) return undefined;
      const impairedMs = world.impairments.longestMs(slot, IMPAIRMENT_WINDOW_MS, machine.launchedAtMs);
      if (impairedMs >= world.spec.graceMs - SLACK_MS) return undefined;
      return `${slot}@${generation} was replaced while alive, but was impaired for only ${Math.round(impairedMs)} ms`;
    },
  };
}

/** The `dead` state requires proof, such as an exit that the launcher observed. Silence is not enough. */
export function onlyTheDeadAreCalledDead(): Invariant {
  return {
    id: 'a running machine is never marked dead',
    onCommit(world, change) {
      if (change.table !== 'machines' || change.after?.state !== 'dead' || change.before?.state === 'dead')
        return undefined;
      const { slot, generation, attempt, reason } = change.after;
      const alive = world.fleet
        .living()
        .find(({ ref }) => ref.slot === slot && ref.generation === generation && ref.attempt === attempt);
      return alive && `${slot}@${generation} is running as ${alive.name}, but was marked dead: ${reason}`;
    },
  };
}

/**
 * Checks the cluster uid, because a leftover machine of a deleted cluster can have the same cluster name,
 * slot and generation as a current machine.
 */
export function oldClustersAreRefused(): Invariant {
  return {
    id: 'machines of earlier clusters are rejected',
    onRequest(world, { uid, machine, kind }) {
      const name = formatMachineId(machine);
      if (uid === world.ledger.uid) return undefined;
      return ({ status, answer }) => {
        const accepted = kind === 'lease' ? answer?.granted === true : status < 300;
        return accepted ? `a ${kind} request from ${name} of an earlier cluster was accepted` : undefined;
      };
    },
    onFleet(world, { ref, address }, change) {
      if (change !== 'launched' || ref.clusterUid === world.ledger.uid) return undefined;
      return `${ref.slot}@${ref.generation} of an earlier cluster was launched at ${address}`;
    },
  };
}

/** Compares each completed redeployment with the real state of the fleet. */
export function completeMeansReplaced(): Invariant {
  return {
    id: 'a complete redeployment has replaced its machine',
    onCommit(world, { table, before, after, uid }) {
      if (table !== 'redeployments' || after?.state !== 'complete' || before?.state === 'complete')
        return undefined;
      const { slot, toGeneration } = after;
      const machines = world.fleet.all().filter(({ ref }) => ref.clusterUid === uid && ref.slot === slot);
      const old = machines.find(({ ref, state }) => ref.generation < toGeneration && state !== 'exited');
      if (old !== undefined)
        return `the redeployment to ${slot}@${toGeneration} is complete, but ${old.name} still runs as ${slot}@${old.ref.generation}`;
      const booted = machines.some(({ ref, host }) => ref.generation === toGeneration && host !== undefined);
      return booted
        ? undefined
        : `the redeployment to ${slot}@${toGeneration} is complete, but the machine never booted`;
    },
  };
}

export function everyMachineIsTracked(): Invariant {
  const finding = (world: ClusterParts): Finding => {
    const stray = world.fleet.living().find(({ ref }) => !world.ledger.knows(ref));
    if (stray === undefined) return undefined;
    const { slot, generation, attempt } = stray.ref;
    return `${stray.name} runs as ${slot}@${generation}, attempt ${attempt}, but no row tracks it`;
  };
  return {
    id: 'every launched machine is tracked',
    onCommit: (world, change) =>
      change.table === 'machines' || change.table === 'effects' ? finding(world) : undefined,
    onFleet: (world, _machine, change) => (change === 'launched' ? finding(world) : undefined),
  };
}
