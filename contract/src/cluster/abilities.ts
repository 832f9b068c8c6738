/** Decides whether a runner can provide a cluster's groups and its policy. */
import type { Fault } from '../faults/fault.ts';
import { manyAddresses } from './attackers.ts';
import type { ClusterSpec } from './cluster.ts';
import {
  countAttackers,
  countTorrentPeers,
  hasGroupWith,
  hasPrograms,
  isProgram,
  sizedGroups,
} from './groups.ts';
import { prefixOf, runsProgram } from './slot-names.ts';

export interface Abilities {
  /** Whether a machine can take more IP addresses. */
  readonly hasExtraAddresses?: boolean;
  /** Whether all machines run in one process, so that they can share an object. */
  readonly sharesMemory?: boolean;
  /** Max size of a strategy's file. On AWS, it must fit into the user data of an instance. */
  readonly maxStrategyLength?: number;
  readonly runsPrograms?: boolean;
  /** Whether a group's own image can run beside the agent. */
  readonly runsImages?: boolean;
  /** Whether the runner can find an image's own command, for a group without `command`. */
  readonly readsImages?: boolean;
  /** Whether a machine's disk always ends with it. */
  readonly losesDisks?: boolean;
}

/** A runner that is not listed has none of the abilities. */
export const runnerAbilities: Readonly<Record<string, Abilities>> = {
  sim: { hasExtraAddresses: true, sharesMemory: true },
  process: { runsPrograms: true, hasExtraAddresses: true },
  docker: { runsPrograms: true, runsImages: true, readsImages: true },
  kubernetes: { losesDisks: true, runsPrograms: true, runsImages: true },
  aws: {
    losesDisks: true,
    runsPrograms: true,
    runsImages: true,
    readsImages: true,
    maxStrategyLength: 11_000,
  },
};

/** The spare addresses of a runner are enough for this many attackers. */
const MAX_WITH_ADDRESSES = 128;
/** Each peer receives the addresses of all honest nodes, so the commands grow with the square of this. */
const MAX_ATTACKED_PEERS = 1_000;

type Spec = Pick<
  ClusterSpec,
  'bootstrap' | 'index' | 'peers' | 'groups' | 'network' | 'sources' | 'reputation' | 'seedForMs'
>;

export interface Refusal {
  /** The field of the spec to change. */
  readonly field: string;
  readonly message: string;
}

const firstOf = (...rules: (readonly [isBroken: unknown, field: string, message: string])[]) =>
  rules.flatMap(([isBroken, field, message]): Refusal[] => (isBroken ? [{ field, message }] : []))[0];

const attackWithAddresses = ({ groups = {} }: Spec) =>
  Object.values(groups).find(({ attack }) => attack && manyAddresses.has(attack))?.attack;

/** Explains why no runner can provide the cluster's groups. */
export function groupRefusal(spec: Spec): Refusal | undefined {
  const groups = sizedGroups(spec);
  const grouped = groups.reduce((sum, { count }) => sum + count, 0);
  const [isMix, isAttacked] = [hasGroupWith(spec, 'client'), hasGroupWith(spec, 'attack')];
  const unread = groups.find(({ strategy }) => strategy && spec.sources?.[strategy] === undefined)?.strategy;
  const attack = attackWithAddresses(spec);
  const stray = Object.keys(spec.network?.links?.bySlot ?? {}).find((slot) =>
    runsProgram(slot) ? !isProgram(spec.groups?.[prefixOf(slot)] ?? {}) : spec.bootstrap === 0,
  );
  return firstOf(
    [stray, 'network', `There is no node ${stray}. Name a peer as in peer-1, and a program after its group.`],
    [
      grouped > spec.peers,
      'groups',
      `The groups have ${grouped} peers, but the cluster has only ${spec.peers}. Increase peers.`,
    ],
    [
      spec.bootstrap === 0 && (!hasPrograms(spec) || spec.index + countTorrentPeers(spec) > 0),
      'bootstrap',
      'Only a cluster of programs can do without bootstrap nodes. Use at least 1.',
    ],
    [
      unread,
      'groups',
      `The text of ${unread} is missing. Add it to sources, or let the skep command read the file.`,
    ],
    [
      isMix && isAttacked,
      'groups',
      'A mix of clients cannot have attackers. Remove the clients or the attacks.',
    ],
    [
      isMix && hasPrograms(spec),
      'groups',
      'A mix of clients cannot have programs. Set client in each group.',
    ],
    [isMix && spec.reputation, 'reputation', 'A mix of clients cannot have a policy. Remove this field.'],
    [
      isMix && spec.seedForMs !== undefined,
      'seedForMs',
      'A mix of clients cannot have a seeding time. Remove this field.',
    ],
    [
      isAttacked && spec.peers > MAX_ATTACKED_PEERS,
      'peers',
      `A cluster with attackers can have at most ${MAX_ATTACKED_PEERS} peers. Use fewer.`,
    ],
    [
      attack && countAttackers(spec) > MAX_WITH_ADDRESSES,
      'groups',
      `A cluster with a ${attack} attacker can have at most ${MAX_WITH_ADDRESSES} attackers. Use fewer.`,
    ],
  );
}

/** The images that the peers of a cluster run. */
export function imagesOf(spec: Spec): string[] {
  return [...new Set(sizedGroups(spec).flatMap(({ image, count }) => (image && count > 0 ? image : [])))];
}

export function describeMissingImage(image: string): string {
  return (
    `Docker has no image ${image}, and Skep neither pulls nor builds images. ` +
    `Run \`docker pull ${image}\` or \`docker build -t ${image} FOLDER\`.`
  );
}

/** The fields of a fault that decide which nodes and runners can have it. */
type FaultOptions = Pick<Fault, 'kind'> & { forMs?: number; disk?: string; power?: boolean };

/** Explains why a fault cannot act on a node. `isProgram` says whether that node runs a program. */
export function faultRefusal(
  { kind, forMs, disk, power }: FaultOptions,
  isProgram: boolean,
  abilities: Abilities = {},
): string | undefined {
  if (isProgram) {
    if (kind === 'clock' || kind === 'disk')
      return `A ${kind} fault would not reach a program. Use crash, stop, pause, restart, partition or degrade.`;
    return power ? 'Skep cannot cut the power of a program. Remove `power`, or use `disk: lose`.' : undefined;
  }
  if (kind === 'stop' || (kind === 'crash' && forMs !== undefined))
    return `Only programs can ${kind === 'stop' ? 'stop' : 'crash for a set time'}. For other nodes, use restart, or crash without \`for\`.`;
  return disk === 'keep' && abilities.losesDisks
    ? 'On this runner, a disk ends with its machine. Use `disk: lose`, or another runner.'
    : undefined;
}

/** Explains which ability a runner lacks for the cluster, and names the runners that have it. */
export function abilityRefusal(spec: Spec, abilities: Abilities = {}): Refusal | undefined {
  const needs = (isNeeded: unknown, ability: keyof Abilities, field: string, reason: string) => {
    const able = Object.keys(runnerAbilities).filter((name) => runnerAbilities[name]![ability]);
    return [
      isNeeded && !abilities[ability],
      field,
      `${reason} Use the ${able.join(', ').replace(/, (?=\w+$)/, ' or ')} runner.`,
    ] as const;
  };
  const attack = attackWithAddresses(spec);
  const { maxStrategyLength = Infinity } = abilities;
  return firstOf(
    needs(
      spec.reputation === 'eigentrust',
      'sharesMemory',
      'reputation',
      'The policy eigentrust needs a view of all nodes.',
    ),
    needs(attack, 'hasExtraAddresses', 'groups', `A ${attack} attacker needs extra addresses.`),
    [
      Object.values(spec.sources ?? {}).some(({ length }) => length > maxStrategyLength),
      'groups',
      `On this runner, a strategy can have at most ${maxStrategyLength} characters. Shorten it.`,
    ],
    needs(
      hasGroupWith(spec, 'image'),
      'runsImages',
      'groups',
      'This runner cannot run the image of a group.',
    ),
    needs(
      sizedGroups(spec).some(({ image, command }) => image && !command),
      'readsImages',
      'groups',
      'This runner cannot read the command of an image, so the group needs `command`.',
    ),
    needs(hasPrograms(spec), 'runsPrograms', 'groups', 'This runner cannot run programs.'),
  );
}
