/**
 * A model of etcd, which the machines play for the command `etcd`. A new member is a learner until it first starts. A removed member
 * exits, and its data can never run again.
 */
import type { MemberRun, RunProgram } from '@skep/contract';
import type { ModelDisk, Outcome } from './machine-members.ts';

/** The part of a machine that this model needs. */
interface Machine {
  readonly slot: string;
  readonly disk: ModelDisk | undefined;
  readonly isRunning: boolean;
  readonly started: Pick<RunProgram, 'ready'> | undefined;
  readonly members: { readonly variables: Readonly<Record<string, string>> };
}

interface Member {
  readonly name: string;
  readonly cluster: EtcdCluster;
  isVoter: boolean;
  /** Set when the member first starts. */
  disk?: ModelDisk;
}

interface EtcdCluster {
  /** The list of its first members. As in etcd, founders with the same list form the same cluster. */
  readonly id: string;
  readonly members: Map<string, Member>;
  hasHadQuorum: boolean;
}

export const troubles = ['fails', 'hangs', 'acts and fails', 'acts and hangs'] as const;
export type Trouble = (typeof troubles)[number];

/** A spec whose group `db` runs this model. */
export const etcdSpec = (fields: object) => ({
  groups: {
    db: {
      command: 'etcd',
      disk: '1GiB',
      minReady: '1s',
      ready: { command: 'check', within: '20s' },
      members: { join: 'join', leave: 'leave', forget: 'forget', within: '10s' },
      ...fields,
    },
  },
});

const isRemoved = (member: Member) => member.cluster.members.get(member.name) !== member;

export class Etcd {
  /** The broken promises so far. */
  readonly violations: string[] = [];
  /** The commands that have changed the members, as in `join db-4`. */
  readonly changes: string[] = [];
  /** Decides how a try of a command goes wrong. */
  troubleOf: (run: MemberRun) => Trouble | undefined = () => undefined;
  /** The slots whose programs crash at their start. */
  broken: readonly string[] = [];
  /** The `ready` commands that fail although the program works. */
  brokenChecks: readonly unknown[] = [];
  leader: string | undefined;
  hasBeenReady = false;
  readonly #clusters: EtcdCluster[] = [];
  readonly #data = new Map<ModelDisk, Member>();
  readonly #machines: () => Machine[];

  constructor(machines: () => Machine[]) {
    this.#machines = machines;
  }

  /** The members of the founded cluster. */
  get names(): string[] {
    const founded = this.#clusters.find(({ hasHadQuorum }) => hasHadQuorum);
    return [...(founded?.members.keys() ?? [])].sort();
  }

  /** The disk with the data of a member. */
  diskOf(name: string): ModelDisk | undefined {
    return this.#clusters.find(({ hasHadQuorum }) => hasHadQuorum)?.members.get(name)?.disk;
  }

  hasData(disk: ModelDisk): boolean {
    return this.#data.has(disk);
  }

  /** Whether a disk has the data of a member that has been removed. */
  isObsolete(disk: ModelDisk): boolean {
    const member = this.#data.get(disk);
    return member !== undefined && isRemoved(member);
  }

  /** Returns false if the program crashes. */
  start({ slot, disk, members: { variables } }: Machine): boolean {
    const isFounding = variables.SKEP_FOUNDING === '1';
    if (isFounding && this.hasBeenReady)
      this.violations.push(`SKEP_FOUNDING is 1 on ${slot} after the group has been ready`);
    if (this.broken.includes(slot)) return false;
    if (this.#data.has(disk!)) return !this.isObsolete(disk!);
    const list = variables.SKEP_MEMBERS!;
    const cluster = isFounding ? this.#found(list) : this.#clusters.find((each) => this.#admits(each, list));
    const member = cluster?.members.get(slot);
    if (member === undefined || member.disk !== undefined) return false;
    member.disk = disk!;
    member.isVoter = true;
    this.#data.set(disk!, member);
    return true;
  }

  #found(id: string): EtcdCluster {
    const known = this.#clusters.find((cluster) => cluster.id === id);
    if (known !== undefined) return known;
    const cluster: EtcdCluster = { id, members: new Map(), hasHadQuorum: false };
    for (const name of id.split(' ')) cluster.members.set(name, { name, cluster, isVoter: true });
    this.#clusters.push(cluster);
    return cluster;
  }

  /** A node without data must reach a member, and must have the same list. */
  #admits({ members }: EtcdCluster, list: string): boolean {
    const isSameList = [...members.keys()].sort().join() === list.split(' ').sort().join();
    return isSameList && members.values().some((member) => this.#runs(member));
  }

  #runs({ disk }: Member): boolean {
    return disk !== undefined && this.#machines().some((each) => each.disk === disk && each.isRunning);
  }

  #hasQuorum(members: Iterable<Member>): boolean {
    const voters = [...members].filter(({ isVoter }) => isVoter);
    return voters.filter((member) => this.#runs(member)).length * 2 > voters.length;
  }

  /** The cluster in which the machine's program can write. */
  #clusterOf({ disk, isRunning }: Machine): EtcdCluster | undefined {
    const member = this.#data.get(disk!);
    if (!isRunning || member === undefined || isRemoved(member)) return undefined;
    return this.#hasQuorum(member.cluster.members.values()) ? member.cluster : undefined;
  }

  /** Says why the check fails. */
  check(machine: Machine): string | undefined {
    const cluster = this.#clusterOf(machine);
    if (cluster === undefined) return 'no quorum';
    cluster.hasHadQuorum = true;
    const founded = this.#clusters.filter(({ hasHadQuorum }) => hasHadQuorum);
    if (founded.length > 1)
      this.violations.push(`two clusters are founded: ${founded.map(({ id }) => id).join(', and ')}`);
    return this.brokenChecks.includes(machine.started?.ready?.command) ? 'not found' : undefined;
  }

  run(machine: Machine, run: MemberRun): Outcome {
    const trouble = this.troubleOf(run);
    const problem = trouble === 'fails' || trouble === 'hangs' ? undefined : this.#perform(machine, run);
    if (trouble?.endsWith('hangs')) return 'hangs';
    const output = trouble ? 'etcdserver: request timed out' : problem;
    return output === undefined ? {} : { problem: `ended with exit code 1. ${output}` };
  }

  /** Returns the output of a failure. Both `join` and `leave` are idempotent. */
  #perform(machine: Machine, { name: command, member: name }: MemberRun): string | undefined {
    if (command === 'forget') return undefined;
    const cluster = this.#clusterOf(machine);
    if (cluster === undefined) return 'etcdserver: no leader';
    const { members } = cluster;
    if (members.has(name) === (command === 'join')) return undefined;
    const others = [...members.values()].filter((member) => member.name !== name);
    const learner = others.find(({ isVoter }) => !isVoter);
    if (learner !== undefined)
      this.violations.push(`two changes are open: ${command} ${name}, and join ${learner.name}`);
    if (!this.#hasQuorum(others)) return 'etcdserver: unhealthy cluster';
    if (command === 'join') members.set(name, { name, cluster, isVoter: false });
    else members.delete(name);
    this.changes.push(`${command} ${name}`);
    return undefined;
  }
}
