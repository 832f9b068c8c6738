/** Watches the model of etcd for three promises of the scheduler. Each broken one becomes a violation of that model. */
import type { ClusterPlan, UpdateView } from '@skep/contract';
import type { Lab } from './lab.ts';
import type { Machine } from './machine.ts';
import type { ModelDisk } from './machine-members.ts';

/** The time in which the control API hears that a node is down. */
const NEWS_SECONDS = 4;

export class Promises {
  /** False once a command or a program may have failed. */
  isCalm = true;
  readonly #lab: Lab;
  /** The slots whose next end is not Skep's own choice. */
  readonly #excused = new Set<string>();
  /** False while the user has asked for the outage of the whole group. */
  #mustServe = true;
  #running = new Set<string>();
  readonly #launched = new Set<string>();
  /** By slot: the last and the first second in which its program ran, and the last one in which Skep has stopped it. */
  readonly #ranAt = new Map<string, number>();
  readonly #firstRanAt = new Map<string, number>();
  readonly #stoppedAt = new Map<string, number>();
  /** By slot: the disk that the latest plan has named, and the machine that the slot had at that time. */
  readonly #disks = new Map<
    string,
    { disk: ModelDisk | 'empty'; before: Machine | undefined; leaving?: ModelDisk }
  >();

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  excuse(slot: string): void {
    this.#excused.add(slot);
  }

  allowOutage(): void {
    this.#mustServe = false;
  }

  /** Call this for each request, because a later one can overrule a plan. */
  notePlan({ add = [], join = [], notes = [] }: Partial<ClusterPlan> = {}): void {
    const { etcd } = this.#lab;
    this.#disks.clear();
    const earlier = notes.find((note) => note.includes('earlier disks'))?.split('. ')[0] ?? '';
    for (const slot of add) {
      if (join.includes(slot) && earlier.includes(slot))
        etcd.violations.push(`the plan names two disks for ${slot}`);
      const disk = join.includes(slot) ? 'empty' : earlier.includes(slot) && etcd.diskOf(slot);
      const isLeaving = notes.some((note) => note.startsWith(`${slot} is still leaving`));
      const leaving = isLeaving ? this.#lab.disks.get(this.#lab.diskOf(slot)!.id) : undefined;
      if (disk) this.#disks.set(slot, { disk, before: this.#lab.living().get(slot), leaving });
    }
  }

  noteLaunch(machine: Machine): void {
    const { etcd } = this.#lab;
    const { disk, before, leaving } = this.#disks.get(machine.slot) ?? {};
    this.#launched.add(machine.slot);
    // The plan says that a member keeps its disk until `leave` has succeeded. Healing may start it again before that.
    if (disk === undefined || before === machine || machine.disk === leaving) return;
    this.#disks.delete(machine.slot);
    if (disk === 'empty' ? etcd.hasData(machine.disk!) : disk !== machine.disk)
      etcd.violations.push(`${machine.slot} has another disk than the plan has named`);
  }

  /** Call this each second. */
  check(update: UpdateView | undefined): void {
    const { etcd, seconds } = this.#lab;
    if (this.isCalm && update?.state === 'failed')
      etcd.violations.push(`an update has failed without a cause: ${update.message}`);
    const machines = [...this.#lab.living().values()];
    const running = new Set(machines.filter(({ isRunning }) => isRunning).map(({ slot }) => slot));
    const members = etcd.names.filter((name) => etcd.diskOf(name) !== undefined);
    for (const slot of members) {
      const hasEnded = this.#running.has(slot) && (!running.has(slot) || this.#launched.has(slot));
      if (hasEnded && !this.#excused.delete(slot)) this.#checkStop(slot, members);
    }
    for (const slot of running) this.#ranAt.set(slot, seconds);
    for (const slot of running) if (!this.#firstRanAt.has(slot)) this.#firstRanAt.set(slot, seconds);
    this.#running = running;
    this.#launched.clear();
  }

  #checkStop(slot: string, members: readonly string[]): void {
    const { etcd, seconds } = this.#lab;
    const isDown = (other: string) =>
      (this.#ranAt.get(other) ?? seconds) < seconds - NEWS_SECONDS ||
      (this.#stoppedAt.get(other) ?? -2) >= seconds - 1;
    const other = members.find((each) => each !== slot && isDown(each));
    // A program counts as not running until the control API has heard of its first start.
    const isKnown = this.#firstRanAt.get(slot)! < seconds - 1;
    if (other !== undefined && this.#mustServe && isKnown)
      etcd.violations.push(`${slot} goes down while ${other} is down`);
    this.#stoppedAt.set(slot, seconds);
  }
}
