/** Generates a random schedule of faults from a seed. */
import { CONTROL_API_NODE } from '@skep/contract';
import { type ClusterFault, type ClusterWorld, LEADER_NODE, RandomStream } from '@skep/sim';
import type { Operator } from './operator.ts';

/** A fault or script that starts `atMs` after the cluster is first ready. */
export interface PlannedFault {
  readonly atMs: number;
  /** Max duration, or 0 for an instant fault. */
  readonly forMs: number;
  readonly what: ClusterFault | FaultScript;
}

/** A sequence of faults and operator actions that can react to the state of the cluster. */
export interface FaultScript {
  readonly name: string;
  readonly begin: (world: ClusterWorld, operator: Operator) => void;
}

export interface FaultPlan {
  /** Sorted by start time. */
  readonly faults: readonly PlannedFault[];
  readonly endMs: number;
}

const LONGEST_WINDOW_MS = 40_000;
/** The fault generators, with their relative probabilities. */
const kinds: readonly (readonly [weight: number, draw: Draw])[] = [
  [14, drawCrash],
  [7, drawCrashOfMany],
  [14, drawPause],
  [5, drawControlPause],
  [12, drawControlCrash],
  [14, drawPartition],
  [6, drawFlapping],
  [9, drawDegraded],
  [4, drawClock],
  [6, drawDisk],
  [7, drawStoreOutage],
  [6, drawLauncherOutage],
  [10, drawReboot],
  [5, drawRestart],
  [12, drawLostResponses],
  [20, drawTwoLeaders],
  [14, drawRebootAfterVote],
  [8, drawCrashLoop],
  [8, drawStray],
  [10, drawHandover],
  [12, drawResize],
  [6, drawRedeploy],
  [6, drawHold],
  [9, drawRecreate],
  [6, drawSecondControl],
];
const totalWeight = kinds.reduce((total, [weight]) => total + weight, 0);

type Drawn = readonly Omit<PlannedFault, 'atMs'>[] | readonly PlannedFault[];
type Draw = (random: RandomStream, slots: readonly string[]) => Drawn;

/** Returns the same plan for the same seed and slots. */
export function planFaults(seed: number | string, slots: readonly string[]): FaultPlan {
  const random = new RandomStream(seed, 'faults');
  const windowMs = random.between(5_000, LONGEST_WINDOW_MS);
  const count = 1 + Math.floor(random.float() * 6);
  const faults: PlannedFault[] = [];
  for (let index = 0; index < count; index++) {
    const beginMs = random.between(0, windowMs);
    for (const drawn of drawKind(random)(random, slots)) {
      faults.push({ ...drawn, atMs: beginMs + ('atMs' in drawn ? drawn.atMs : 0) });
    }
  }
  return planOf(faults);
}

/** About the time that an update of a small cluster takes. */
const UPDATE_WINDOW_MS = 50_000;

/** Adds an update to a plan, with more crashes, pauses and requests while it runs. */
export function withUpdates(plan: FaultPlan, seed: number, slots: readonly string[]): FaultPlan {
  const random = new RandomStream(seed, 'updates');
  const draws: Draw[] = [drawCrash, drawPause, drawControlCrash, drawCancel, drawNewImage, drawUpdate];
  const at = (atMs: number, draw: Draw) => draw(random, slots).map((drawn) => ({ ...drawn, atMs }));
  const later = draws
    .filter(() => random.chance(0.5))
    .flatMap((draw) => at(random.between(0, UPDATE_WINDOW_MS), draw));
  return planOf([
    ...plan.faults,
    ...at(0, drawNewImage),
    ...at(random.between(0, 5_000), drawUpdate),
    ...(random.chance(0.4) ? at(0, drawBareMajority) : []),
    ...later,
  ]);
}

function planOf(faults: PlannedFault[]): FaultPlan {
  faults.sort((one, other) => one.atMs - other.atMs);
  return { faults, endMs: Math.max(...faults.map(({ atMs, forMs }) => atMs + forMs)) };
}

/** Schedules the plan's faults, relative to the current time. */
export function schedule(world: ClusterWorld, operator: Operator, plan: FaultPlan): void {
  for (const { atMs, what } of plan.faults) {
    world.in(atMs, () => {
      if ('kind' in what) world.inject(what);
      else {
        world.log(`SCRIPT ${what.name}`);
        what.begin(world, operator);
      }
    });
  }
}

function drawKind(random: RandomStream): Draw {
  let left = random.float() * totalWeight;
  const [, draw] = kinds.find(([weight]) => {
    left -= weight;
    return left < 0;
  })!;
  return draw;
}

const instant = (fault: ClusterFault): Drawn => [{ forMs: 0, what: fault }];
const timed = (fault: ClusterFault & { readonly forMs: number }): Drawn => [
  { forMs: fault.forMs, what: fault },
];

function drawCrash(random: RandomStream, slots: readonly string[]): Drawn {
  return instant({ kind: 'crash', nodes: [drawSlot(random, slots)], power: random.chance(0.3) });
}

function drawCrashOfMany(random: RandomStream, slots: readonly string[]): Drawn {
  return instant({ kind: 'crash', nodes: [...someOf(random, slots, 2)], power: random.chance(0.2) });
}

function drawPause(random: RandomStream, slots: readonly string[]): Drawn {
  return timed({
    kind: 'pause',
    nodes: [drawSlot(random, slots)],
    forMs: duration(random, 1_000, 60_000),
  });
}

function drawControlPause(random: RandomStream): Drawn {
  return timed({ kind: 'pause', nodes: [CONTROL_API_NODE], forMs: duration(random, 1_000, 40_000) });
}

/** In half of the cases, the control API restarts with a wall clock that is wrong by up to an hour. */
function drawControlCrash(random: RandomStream): Drawn {
  const crash: ClusterFault = { kind: 'crash', nodes: [CONTROL_API_NODE] };
  const skewMs = random.between(-3_600_000, 3_600_000);
  const clock: ClusterFault = { kind: 'clock', nodes: [CONTROL_API_NODE], skewMs, forMs: 60_000 };
  const back = { forMs: 20_000, what: crash };
  return random.chance(0.5) ? [{ forMs: 0, what: clock }, back] : [back];
}

function drawPartition(random: RandomStream, slots: readonly string[]): Drawn {
  const nodes = drawGroup(random, slots);
  return timed({
    kind: 'partition',
    nodes,
    ...(random.chance(0.5) ? {} : { from: slots.filter((slot) => !nodes.includes(slot)) }),
    way: drawWay(random),
    forMs: duration(random, 1_000, 30_000),
  });
}

/** A partition that repeatedly starts and heals. */
function drawFlapping(random: RandomStream, slots: readonly string[]): Drawn {
  const nodes = drawGroup(random, slots);
  const way = drawWay(random);
  const flaps: PlannedFault[] = [];
  let atMs = 0;
  for (let left = 2 + Math.floor(random.float() * 8); left > 0; left--) {
    const forMs = duration(random, 200, 5_000);
    flaps.push({ atMs, forMs, what: { kind: 'partition', nodes, way, forMs } });
    atMs += forMs + duration(random, 100, 5_000);
  }
  return flaps;
}

/** Adds loss, delay, a bandwidth limit, or duplication and reordering. */
function drawDegraded(random: RandomStream, slots: readonly string[]): Drawn {
  const worse = [
    { lossRate: random.between(0.02, 0.3) },
    { delayMs: Math.round(duration(random, 20, 400)), jitterMs: Math.round(duration(random, 5, 200)) },
    { upBytesPerSecond: Math.round(duration(random, 20_000, 1_000_000)) },
    { duplicateRate: 0.1, reorderRate: 0.2 },
  ][Math.floor(random.float() * 4)]!;
  const forMs = duration(random, 2_000, 40_000);
  return timed({ kind: 'degrade', nodes: drawGroup(random, slots), forMs, ...worse });
}

function drawClock(random: RandomStream, slots: readonly string[]): Drawn {
  return timed({
    kind: 'clock',
    nodes: [drawSlot(random, slots)],
    skewMs: random.between(-1, 1) * duration(random, 1_000, 86_400_000),
    forMs: duration(random, 1_000, 40_000),
  });
}

function drawDisk(random: RandomStream, slots: readonly string[]): Drawn {
  const worse = [{ full: true }, { writeErrorRate: 0.5 }, { readErrorRate: 0.3 }, { delayMs: 300 }][
    Math.floor(random.float() * 4)
  ]!;
  const forMs = duration(random, 1_000, 30_000);
  return timed({ kind: 'disk', nodes: drawGroup(random, slots), forMs, ...worse });
}

function drawStoreOutage(random: RandomStream): Drawn {
  const way = random.chance(0.5) ? 'fail' : 'hang';
  return timed({ kind: 'store-outage', way, forMs: duration(random, 500, 20_000) });
}

/** Also crashes a node, so that the launcher has work to do during the outage. */
function drawLauncherOutage(random: RandomStream, slots: readonly string[]): Drawn {
  const way = (['fail', 'unknown', 'late'] as const)[Math.floor(random.float() * 3)]!;
  return [
    ...timed({ kind: 'launcher-outage', way, forMs: duration(random, 2_000, 30_000) }),
    ...drawCrash(random, slots),
  ];
}

/** A stray is a machine that keeps running after the launcher reports it as terminated. See `Fleet.stray`. */
function drawStray(random: RandomStream, slots: readonly string[]): Drawn {
  return timed({ kind: 'stray', nodes: [drawSlot(random, slots)], forMs: duration(random, 1_000, 60_000) });
}

function drawReboot(random: RandomStream, slots: readonly string[]): Drawn {
  const downMs = duration(random, 50, 20_000);
  const disk = random.chance(0.6) ? 'lose' : 'keep';
  const nodes = [drawSlot(random, slots)];
  return [{ forMs: downMs, what: { kind: 'reboot', nodes, disk, downMs, when: 'now' } }];
}

function drawRestart(random: RandomStream, slots: readonly string[]): Drawn {
  const disk = random.chance(0.7) ? 'lose' : 'keep';
  return instant({ kind: 'restart', nodes: [drawSlot(random, slots)], disk });
}

/** A node crashes. The leader does not receive the responses to its redeployment requests, so it retries. */
function drawLostResponses(random: RandomStream, slots: readonly string[]): Drawn {
  const victim = oneOf(random, slots);
  const forMs = duration(random, 1_000, 15_000);
  const begin = (world: ClusterWorld, operator: Operator) => {
    operator.onceReplaced(victim, () => world.inject({ kind: 'lost-answers', nodes: [LEADER_NODE], forMs }));
    world.inject({ kind: 'crash', nodes: [victim] });
  };
  return [
    { forMs: 20_000, what: { name: `${victim} crashes, then responses to the leader are lost`, begin } },
  ];
}

/**
 * Partitions the leader from the ring until the ring elects another. Both can reach the control API, and both
 * briefly act as leader. A node then crashes, so that both have a reason to request a redeployment.
 */
function drawTwoLeaders(random: RandomStream, slots: readonly string[]): Drawn {
  const victim = oneOf(random, slots);
  const forMs = random.between(6_000, 15_000);
  const deathMs = random.between(4_000, 9_000);
  const begin = (world: ClusterWorld) => {
    const old = world.leader ?? slots[0]!;
    const from = ringOf(slots).filter((slot) => slot !== old);
    world.inject({ kind: 'partition', nodes: [old], from, way: 'both', forMs });
    world.in(deathMs, () => {
      if (victim !== old) world.inject({ kind: 'crash', nodes: [victim] });
    });
  };
  return [{ forMs: Math.max(forMs, deathMs), what: { name: `two leaders, and ${victim} dies`, begin } }];
}

/** The leader crashes. Each voter reboots right after it writes its vote for the next leader. */
function drawRebootAfterVote(random: RandomStream, slots: readonly string[]): Drawn {
  const downMs = duration(random, 10, 300);
  const begin = (world: ClusterWorld) => {
    const old = world.leader ?? slots[0]!;
    const voters = ringOf(slots).filter((slot) => slot !== old);
    world.inject({ kind: 'reboot', nodes: voters, disk: 'keep', downMs, when: 'next-write' });
    world.inject({ kind: 'crash', nodes: [old] });
  };
  return [
    { forMs: 10_000, what: { name: `voters reboot for ${Math.round(downMs)} ms as they vote`, begin } },
  ];
}

/** A slot's machines crash repeatedly, as they would with a bad disk or image. */
function drawCrashLoop(random: RandomStream, slots: readonly string[]): Drawn {
  const nodes = [oneOf(random, slots)];
  const everyMs = random.between(3_000, 8_000);
  const times = 3 + Math.floor(random.float() * 6);
  return Array.from({ length: times }, (_, index) => ({
    atMs: index * everyMs,
    forMs: 0,
    what: { kind: 'crash', nodes },
  }));
}

/** Up to three leaders in a row stop gracefully, because of SIGTERM or an operator's redeployment. */
function drawHandover(random: RandomStream): Drawn {
  const everyMs = duration(random, 500, 6_000);
  const times = 1 + Math.floor(random.float() * 3);
  return Array.from({ length: times }, (_, index) => {
    const what: PlannedFault['what'] = random.chance(0.6)
      ? { kind: 'terminate', nodes: [LEADER_NODE] }
      : {
          name: 'an operator redeploys the leader',
          begin: (world, operator) => operator.redeploy(world.leader ?? world.slots[0] ?? ''),
        };
    return { atMs: index * everyMs, forMs: 0, what };
  });
}

const ringSizes: readonly [min: number, max: number] = [2, 6];

/** Resizes the ring once or twice. The first resize may start just as a member is replaced. */
function drawResize(random: RandomStream, slots: readonly string[]): Drawn {
  const [min, max] = ringSizes;
  const ring = ringOf(slots);
  const victim = random.chance(0.6) ? oneOf(random, ring) : undefined;
  const leaves = random.chance(0.5) ? oneOf(random, ring) : undefined;
  const sizes = Array.from({ length: random.chance(0.4) ? 2 : 1 }, () =>
    Math.min(max, Math.max(min, ring.length + (random.chance(0.6) ? -1 : 1) * (random.chance(0.7) ? 1 : 2))),
  );
  const pauseMs = duration(random, 200, 8_000);
  const begin = (world: ClusterWorld, operator: Operator) => {
    const resize = (size: number) => operator.resize(size, leaves ?? world.leader);
    const [first, second] = sizes;
    if (victim === undefined) resize(first!);
    else {
      operator.onceReplaced(victim, () => resize(first!));
      world.inject({ kind: 'crash', nodes: [victim] });
    }
    if (second !== undefined) world.in(pauseMs, () => resize(second));
  };
  const after = victim === undefined ? '' : `, once ${victim} is replaced`;
  return [
    { forMs: 15_000, what: { name: `resize the ring to ${sizes.join(', then ')} slots${after}`, begin } },
  ];
}

function drawRedeploy(random: RandomStream, slots: readonly string[]): Drawn {
  const slot = oneOf(random, slots);
  const begin = (_: ClusterWorld, operator: Operator) => operator.redeploy(slot);
  return [{ forMs: 0, what: { name: `an operator redeploys ${slot}`, begin } }];
}

/** A node crashes. The operator cancels its redeployment, waits, and then redeploys the slot. */
function drawHold(random: RandomStream, slots: readonly string[]): Drawn {
  const slot = oneOf(random, slots);
  const afterMs = random.chance(0.4) ? 0 : duration(random, 20, 4_000);
  const forMs = duration(random, 200, 15_000);
  const begin = (world: ClusterWorld, operator: Operator) => {
    operator.onceReplaced(slot, () => world.in(afterMs, () => operator.hold(slot, forMs)));
    world.inject({ kind: 'crash', nodes: [slot] });
  };
  const name = `cancel the redeployment of ${slot} after ${afterMs} ms, and keep the slot empty for ${forMs} ms`;
  return [{ forMs: 15_000, what: { name, begin } }];
}

/**
 * Deletes the cluster and creates another with the same name and a random size. Some old machines keep
 * running as strays. They use the same slot names as the new cluster and may contact its addresses.
 */
function drawRecreate(random: RandomStream, slots: readonly string[]): Drawn {
  const strays = someOf(random, slots, 1);
  const cutMs = duration(random, 2_000, 30_000);
  const deletedMs = random.between(0, 3_000);
  const bootstrap = 2 + Math.floor(random.float() * 3);
  const peers = Math.floor(random.float() * 3);
  const begin = (world: ClusterWorld, operator: Operator) => {
    world.inject({ kind: 'stray', nodes: strays, forMs: cutMs });
    world.in(deletedMs, () => operator.recreate({ ...world.requestedSpec, bootstrap, peers }));
  };
  const name = `recreate the cluster with ${bootstrap} bootstrap nodes and ${peers} peers, leaving strays ${strays.join()}`;
  return [{ forMs: Math.max(cutMs, 15_000), what: { name, begin } }];
}

/**
 * Two control API processes share the store while a node crashes. The second may also be asked to grow the
 * ring.
 */
function drawSecondControl(random: RandomStream, slots: readonly string[]): Drawn {
  const forMs = duration(random, 3_000, 20_000);
  const deathMs = random.between(500, 3_000);
  const nodes = [oneOf(random, slots)];
  const size = ringOf(slots).length + 1;
  const grows = random.chance(0.5);
  const begin = (world: ClusterWorld, operator: Operator) => {
    world.inject({ kind: 'second-control', forMs });
    world.in(deathMs, () => world.inject({ kind: 'crash', nodes }));
    if (grows) world.in(deathMs * 2, () => operator.resize(size));
  };
  return [{ forMs, what: { name: `two control APIs, and ${nodes[0]} dies`, begin } }];
}

/** Pauses as many members as the ring can spare, so that an update must not take another one. */
function drawBareMajority(random: RandomStream, slots: readonly string[]): Drawn {
  const ring = ringOf(slots);
  const nodes = ring.slice(Math.floor(ring.length / 2) + 1);
  return timed({ kind: 'pause', nodes, forMs: duration(random, 5_000, 30_000) });
}

function drawNewImage(): Drawn {
  const begin = ({ fleet }: ClusterWorld) => {
    fleet.image += 1;
  };
  return [{ forMs: 0, what: { name: 'new machines get a newer image', begin } }];
}

function drawUpdate(random: RandomStream): Drawn {
  const request = {
    ...(random.chance(0.5) && { nodes: oneOf(random, ['all', 'bootstrap', 'peer']) }),
    ...(random.chance(0.5) && { maxUnavailable: '100%' }),
  };
  const begin = (_: ClusterWorld, operator: Operator) => operator.update(request);
  return [{ forMs: 0, what: { name: `an operator starts the update ${JSON.stringify(request)}`, begin } }];
}

function drawCancel(): Drawn {
  const begin = (_: ClusterWorld, operator: Operator) => operator.cancelUpdate();
  return [{ forMs: 0, what: { name: 'an operator cancels the update', begin } }];
}

function ringOf(slots: readonly string[]): string[] {
  return slots.filter((slot) => slot.startsWith('bootstrap-'));
}

function drawGroup(random: RandomStream, slots: readonly string[]): string[] {
  return random.chance(0.5) ? [LEADER_NODE] : someOf(random, slots, 1);
}

function drawWay(random: RandomStream): 'both' | 'in' | 'out' {
  return random.chance(0.6) ? 'both' : random.chance(0.5) ? 'in' : 'out';
}

function drawSlot(random: RandomStream, slots: readonly string[]): string {
  return random.chance(0.4) ? LEADER_NODE : oneOf(random, slots);
}

function oneOf(random: RandomStream, slots: readonly string[]): string {
  return slots[Math.floor(random.float() * slots.length)]!;
}

/** Picks at least `min` slots. Small groups are more likely than large ones. */
function someOf(random: RandomStream, slots: readonly string[], min: number): string[] {
  const left = [...slots];
  const count = min + Math.floor(random.float() ** 2 * (left.length - min));
  return Array.from({ length: count }, () => left.splice(Math.floor(random.float() * left.length), 1)[0]!);
}

/** Returns a log-uniform integer, so that each order of magnitude is tested equally often. */
function duration(random: RandomStream, min: number, max: number): number {
  return Math.round(min * (max / min) ** random.float());
}
