/**
 * The one definition of each kind of fault: its target, its end, its proof, its effect on a node and its words.
 * It imports no schemas, which keeps zod out of the dashboard.
 */
import { runsProgram } from '../cluster/roles.ts';
import type { Fault } from './fault.ts';

export type FaultKind = Fault['kind'];

/** The fields that the words of a fault depend on. Every `Fault` fits. */
export interface FaultFields {
  readonly kind: FaultKind;
  readonly nodes?: readonly string[];
  readonly with?: readonly string[];
  readonly way?: 'both' | 'in' | 'out';
  readonly lossRate?: number;
  readonly power?: boolean;
  readonly full?: boolean;
  readonly disk?: 'keep' | 'lose';
  /** An event has the ports as one text. */
  readonly ports?: readonly number[] | string;
  readonly name?: string;
  readonly exits?: boolean;
}

interface Definition {
  /** Faults of `paths` have two sides. Faults of the `host` reach Skep's own engine, and a full disk also reaches programs. */
  readonly actsOn: 'processes' | 'address' | 'connections' | 'commands' | 'paths' | 'host';
  /** Whether it ends the processes of a node. */
  readonly kills: boolean;
  /**
   * How a run sees its effect. Without that proof, the run cannot pass.
   * - `interruption`: one of its nodes was running, and is then down or frozen.
   * - `new-start`: each of its nodes has started again.
   * - `path`: both of its sides had a node, and its nodes have applied it. With `ports`, it has also met a packet.
   * - `setting`: one of its nodes was in use, and its nodes have applied it.
   * - `result`: its nodes report that it has succeeded.
   */
  readonly proof: 'interruption' | 'new-start' | 'path' | 'setting' | 'result';
  /** A warning about the part of its effect on a program that the proof does not show. */
  readonly unseen?: string;
  /** Whether other nodes stop hearing from a node that is still alive. */
  readonly silences: 'always' | 'possibly' | 'never';
  /** A fault ends after its `forMs`, if it has one. A later fault of these kinds ends it earlier. */
  readonly endedBy: readonly FaultKind[];
  /** The state of its nodes while it lasts, if it keeps them from their work. */
  readonly state?: (fault: FaultFields) => 'down' | 'paused' | 'cut off' | 'slowed down';
  readonly words: (fault: FaultFields) => string;
}

const killing = { actsOn: 'processes', kills: true, silences: 'never' } as const;
const sparing = { kills: false, silences: 'never', endedBy: [] } as const;
const ways = { both: '', in: ' (incoming only)', out: ' (outgoing only)' };

const definitions = {
  crash: {
    ...killing,
    proof: 'interruption',
    endedBy: ['restart'],
    state: () => 'down',
    words: withLosses('killed'),
  },
  stop: {
    ...killing,
    proof: 'interruption',
    endedBy: ['restart'],
    state: () => 'down',
    words: withLosses('stopped'),
  },
  restart: { ...killing, proof: 'new-start', endedBy: [], words: withLosses('restarted') },
  pause: {
    actsOn: 'processes',
    kills: false,
    proof: 'interruption',
    silences: 'always',
    endedBy: ['crash', 'stop', 'restart'],
    state: () => 'paused',
    words: () => 'paused',
  },
  partition: {
    ...sparing,
    actsOn: 'paths',
    proof: 'path',
    silences: 'always',
    state: () => 'cut off',
    words: withPorts(({ way = 'both' }) => `cut off${ways[way]}`),
  },
  degrade: {
    ...sparing,
    actsOn: 'paths',
    proof: 'path',
    silences: 'possibly',
    state: ({ lossRate }) => (lossRate === 1 ? 'cut off' : 'slowed down'),
    words: withPorts(degradeWords),
  },
  clock: { ...sparing, actsOn: 'host', proof: 'setting', words: () => 'given a wrong clock' },
  disk: {
    ...sparing,
    actsOn: 'host',
    proof: 'setting',
    unseen:
      'Skep has filled the disk, but cannot see whether a write of the program has failed. A full disk still takes small appends and overwrites.',
    words: ({ full }) => `given a ${full ? 'full' : 'bad'} disk`,
  },
  move: { ...sparing, actsOn: 'address', proof: 'setting', words: () => 'given a new address' },
  reset: { ...sparing, actsOn: 'connections', proof: 'result', words: () => 'disconnected by a TCP reset' },
  custom: {
    ...sparing,
    actsOn: 'commands',
    proof: 'result',
    words: ({ name }) => `hit by ${name ?? 'a custom fault'}`,
  },
} satisfies Record<FaultKind, Definition>;

export const faultKinds: Readonly<Record<FaultKind, Definition>> = definitions;

function withLosses(verb: string): Definition['words'] {
  return ({ power, disk }) =>
    `${verb}${power ? ' by a power cut' : ''}${disk === 'lose' ? ' with disk loss' : ''}`;
}

function withPorts(words: Definition['words']): Definition['words'] {
  return (fault) => {
    const ports = String(fault.ports ?? '').match(/\d+/g);
    return ports ? `${words(fault)} at port${ports.length > 1 ? 's' : ''} ${ports.join(', ')}` : words(fault);
  };
}

function degradeWords({ lossRate, nodes = [], with: others = [] }: FaultFields): string {
  if (!lossRate) return 'slowed down';
  if (lossRate < 1) return `slowed down by ${Number((100 * lossRate).toPrecision(6))} % packet loss`;
  const isMutual = nodes.length > 1 && nodes.toSorted().join() === others.toSorted().join();
  return isMutual ? 'cut off from each other' : 'cut off';
}

/** Completes "peer-1 was …" or "3 nodes were …". */
export const faultWords = (fault: FaultFields): string => faultKinds[fault.kind].words(fault);

/** Completes "peer-1 is …" while the fault lasts. Undefined if the node goes on with its work. */
export const stateDuring = (fault: FaultFields) => faultKinds[fault.kind].state?.(fault);

/** A warning if a run cannot see the whole effect of this fault. */
export function unseenEffectOf({ kind, nodes }: Fault): string | undefined {
  return nodes.some(runsProgram) ? faultKinds[kind].unseen : undefined;
}

type KindOn<Target> = {
  [Kind in keyof typeof definitions]: (typeof definitions)[Kind]['actsOn'] extends Target ? Kind : never;
}[keyof typeof definitions];

function actingOn<Target extends Definition['actsOn']>(...targets: Target[]) {
  return <F extends Pick<Fault, 'kind'>>(fault: F): fault is Extract<F, { kind: KindOn<Target> }> =>
    targets.some((target) => target === faultKinds[fault.kind].actsOn);
}

/** Whether a fault acts on the processes of a node, and not on its network, clock or disk. */
export const isProcessFault = actingOn('processes');
/** Whether the agent of a program applies a fault once, instead of keeping conditions up for some time. */
export const isProgramFault = actingOn('processes', 'address', 'connections', 'commands');
/** Whether a fault has no effect on a node that is down. */
export const needsRunningNode = ({ kind }: FaultFields) => faultKinds[kind].proof === 'interruption';
/** Whether a fault can fail to happen, so that its nodes report its result. */
export const isFallible = actingOn('connections', 'commands');
/** Whether the other nodes must do without the nodes of this fault for some time. */
export const takesDown = (fault: FaultFields): boolean =>
  isProcessFault(fault) || stateDuring(fault) === 'cut off';

/** Whether a fault ends or freezes a program, or makes it exit. */
export const interrupts = (fault: FaultFields): boolean => isProcessFault(fault) || fault.exits === true;
/** The name of a custom fault, or else the kind. */
export const faultName = ({ name, kind }: FaultFields): string => name ?? kind;
/** Whether a fault acts on the traffic between its nodes and another side. */
export const isPathFault = actingOn('paths');
/** Whether a fault needs kernel shaping to reach programs and other clients. */
export const isNetworkFault = actingOn('paths', 'address', 'connections');

/** Ends a switch over kinds of faults. The compiler rejects the call if the switch lacks a kind. */
export function unknownFault(fault: never): never {
  throw new Error(`The fault ${JSON.stringify(fault)} is not known. Use one version of Skep everywhere.`);
}

/** Whether the fault keeps its programs down until something starts them. */
export const hasNoEnd = (fault: Fault): boolean =>
  (fault.kind === 'stop' || fault.kind === 'crash') && fault.forMs === undefined;
