/** Generates the timelines of a hunt: first each single fault, and then random ones without end. */
import { Fault, type HuntFaultKind, huntFaultKinds } from '@skep/contract';
import { exp, log, type Random, RandomStream, randomInt, shuffle } from '@skep/p2p-core/host';
import { allNodes, candidatesOf, lengthOf, type Targets, type TimedFault } from './targets.ts';

const scopes = ['one', 'majority', 'all'] as const;

interface Recipe {
  readonly kind: HuntFaultKind;
  readonly scope: (typeof scopes)[number];
  readonly forMs: number;
  readonly lossRate: number;
  /** If set, a crash hits only nodes from this list, and they lose their disks. */
  readonly losing?: readonly string[] | undefined;
}

/** The time of a single fault. The programs have done some work by then. */
export const FIRST_FAULT_MS = 2_000;
export const SHORTEST_FAULT_MS = 1_000;
const SINGLE_LOSS_RATE = 0.3;
/** A timeline is complete after this many draws, even if some of them gave no fault. */
const MAX_DRAWS = 100;

/** Returns undefined if there are too few nodes for the recipe. */
function faultOf(targets: Targets, recipe: Recipe, random: Random): Fault | undefined {
  const { kind, scope, forMs, lossRate, losing } = recipe;
  const pool = targets.nodes;
  const some = (list: readonly string[], count: number) => {
    const chosen = shuffle(random, [...list]).slice(0, count);
    return list.filter((slot) => chosen.includes(slot));
  };
  const size = { one: 1, majority: Math.floor(pool.length / 2) + 1, all: pool.length }[scope];
  const nodes = some(losing ?? pool, size);
  const rest = pool.filter((slot) => !nodes.includes(slot));
  const all = allNodes(targets.plan);
  const outside = all.filter((slot) => !nodes.includes(slot));
  const parse = (fields: object) => Fault.safeParse({ nodes, ...fields }).data;
  switch (kind) {
    case 'crash':
    case 'stop':
      if (!targets.arePrograms) return parse({ kind: 'restart', disk: losing ? 'lose' : 'keep' });
      return parse({ kind, forMs, ...(losing && { disk: 'lose' }) });
    case 'pause':
      return parse({ kind, forMs });
    case 'loss':
      // By default, Skep's own nodes would also lose their reports, and could not confirm the fault.
      return parse({ kind: 'degrade', ...(!targets.arePrograms && { with: all }), lossRate, forMs });
    case 'partial': {
      // At least one node still reaches both sides.
      const side = nodes.slice(0, Math.max(1, pool.length - 2));
      const others = pool.filter((slot) => !side.includes(slot));
      if (scope === 'all' || others.length < 2) return undefined;
      return parse({
        kind: 'partition',
        nodes: side,
        from: some(others, 1 + randomInt(random, others.length - 1)),
        forMs,
      });
    }
    default: {
      // One fault cuts every link within a set of nodes. Partitions would need one entry per node.
      if (kind === 'partition' && scope === 'all' && pool.length > 1)
        return parse({ kind: 'degrade', with: nodes, lossRate: 1, forMs });
      // A single node is cut off only from the other targets, so its clients still reach it. A majority is cut off
      // from the clients too. Otherwise it would be the same cut, seen from the other side.
      const from = scope === 'one' && rest.length > 0 ? rest : outside;
      const way = kind === 'partition' ? 'both' : random.float() < 0.5 ? 'in' : 'out';
      return parse({ kind: 'partition', from, way, forMs });
    }
  }
}

/** The nodes that may lose their disks in one timeline. A seeder may hold the only copy of a file. */
function drawLosing({ plan, nodes }: Targets, random: Random): string[] | undefined {
  const seeders = candidatesOf(plan, 'seeder');
  const others = nodes.filter((slot) => !seeders.includes(slot));
  const chosen = shuffle(random, [...others]).slice(0, plan.hunt.loseDisks ?? 0);
  return chosen.length === 0 ? undefined : others.filter((slot) => chosen.includes(slot));
}

const kindsOf = ({ plan }: Targets) =>
  huntFaultKinds.filter((kind) => plan.hunt.faults?.includes(kind) ?? true);

/** One timeline for each kind and scope of fault, with the longest duration. All kinds hit one node first. */
export function singleFaults(targets: Targets, seed: string): TimedFault[][] {
  const random = new RandomStream(seed, 'hunt/single');
  const losing = drawLosing(targets, random);
  const kinds = [
    ...kindsOf(targets).map((kind) => ({ kind })),
    ...(losing ? [{ kind: 'crash' as const, losing }] : []),
  ];
  const seen = new Set<string>();
  return scopes.flatMap((scope) =>
    kinds.flatMap((kind) => {
      const recipe = { ...kind, scope, forMs: targets.plan.hunt.longestMs, lossRate: SINGLE_LOSS_RATE };
      const fault = faultOf(targets, recipe, random);
      const atMs = fault ? targets.firstFreeTime({ atMs: FIRST_FAULT_MS, fault }, []) : Infinity;
      // In a small cluster, two recipes can give the same fault.
      const key = JSON.stringify(fault);
      const isNew = !seen.has(key);
      seen.add(key);
      return atMs < Infinity && isNew ? [[{ id: 0, atMs, fault: fault! }]] : [];
    }),
  );
}

/** Even numbers give one to four long faults, and odd numbers 10 to 16 short ones that often overlap. */
export function randomFaults(targets: Targets, seed: string, number: number): TimedFault[] {
  const random = new RandomStream(seed, `hunt/${number}`);
  const pick = <T>(list: readonly T[]) => list[randomInt(random, list.length)]!;
  const logUniform = (low: number, high: number) => low * exp(random.float() * log(Math.max(1, high / low)));
  const rounded = (ms: number) => Math.round(ms / 100) * 100;
  const { longestMs } = targets.plan.hunt;
  const quarterMs = Math.max(SHORTEST_FAULT_MS, longestMs / 4);
  const { count, minMs, maxMs, overlap } =
    number % 2 === 0
      ? { count: 1 + randomInt(random, 4), minMs: quarterMs, maxMs: longestMs, overlap: 0.3 }
      : { count: 10 + randomInt(random, 7), minMs: SHORTEST_FAULT_MS, maxMs: quarterMs, overlap: 0.5 };
  const losing = drawLosing(targets, random);
  const faults: TimedFault[] = [];
  let [nextMs, endMs] = [rounded(logUniform(1_000, quarterMs)), 0];
  for (let draws = 0; faults.length < count && draws < MAX_DRAWS; draws++) {
    const kind = pick(kindsOf(targets));
    const fault = faultOf(
      targets,
      {
        ...{ kind, scope: pick(scopes), forMs: rounded(logUniform(minMs, maxMs)) },
        lossRate: Math.round(logUniform(5, 80)) / 100,
        losing: kind === 'crash' && random.float() < 0.5 ? losing : undefined,
      },
      random,
    );
    const atMs = fault ? targets.firstFreeTime({ atMs: nextMs, fault }, faults) : Infinity;
    if (fault === undefined || atMs === Infinity) continue;
    faults.push({ id: faults.length, atMs, fault });
    endMs = Math.max(endMs, atMs + lengthOf(fault));
    const overlaps = random.float() < overlap;
    nextMs = overlaps
      ? atMs + rounded(100 + random.float() * lengthOf(fault))
      : endMs + rounded(logUniform(500, quarterMs));
  }
  return faults;
}
