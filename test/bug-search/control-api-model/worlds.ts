/**
 * The worlds to explore. Each is an initial cluster with bounds on generations, terms and launch attempts.
 */
import { ClusterSpec, orphanMsOf } from '@skep/contract';
import { decideCreateCluster } from '@skep/control-api/decisions';
import type { World } from './explore.ts';
import { addressesOf, committed, type ModelState, NOW, type Vm, vmKey } from './state.ts';
import type { Bounds } from './steps.ts';

interface Shape extends Bounds {
  readonly bootstrap: number;
  readonly peers: number;
  /** The initial state: just created, or with all nodes serving. */
  readonly from: 'created' | 'serving';
  readonly redeploymentsPerCluster?: number;
}

const blank: ModelState = {
  lease: { term: 0, untilMs: 0 },
  slots: new Map(),
  machines: new Map(),
  redeployments: new Map(),
  torrents: new Map(),
  earlierSpecs: new Map(),
  removedSlots: new Map(),
  memberships: new Map(),
  disks: new Map(),
  effects: new Map(),
  faults: new Map(),
  vms: new Map(),
} as unknown as ModelState;

function worldOf({ bootstrap, peers, from, redeploymentsPerCluster = 100, ...bounds }: Shape): World {
  const spec = ClusterSpec.parse({
    name: 'model',
    bootstrap,
    peers,
    redeploymentsPerSlot: 100,
    redeploymentsPerCluster,
  });
  const addresses = Array.from({ length: bootstrap + peers }, (_, index) => addressesOf(index + 1));
  const { changes = [] } = decideCreateCluster({ spec, orphanMs: orphanMsOf(spec) }, 'uid', addresses, NOW);
  // If the bounds allow no elections, the watchdog holds the lease.
  const { lease: none } = blank;
  const lease =
    bounds.terms === 0 ? { term: 1, holder: { kind: 'watchdog' } as const, untilMs: NOW + 1 } : none;
  const created: ModelState = { ...committed(blank, changes), lease };
  return { bounds, start: from === 'created' ? created : serving(created) };
}

function serving(state: ModelState): ModelState {
  const vms = new Map<string, Vm>();
  const machines = new Map(
    [...state.machines].map(([key, machine]) => {
      const { slot, generation, attempt } = machine;
      const vm: Vm = {
        slot,
        generation,
        attempt,
        status: 'alive',
        credential: 1,
        duplicates: 0,
        ring: state.ring,
      };
      vms.set(vmKey(vm), vm);
      const tokenSha256 = `${vmKey(vm)}:one`;
      return [key, { ...machine, state: 'serving' as const, name: 'machine', tokenSha256 }];
    }),
  );
  return { ...state, machines, vms, effects: new Map() };
}

const one: Shape = { bootstrap: 1, peers: 0, from: 'created', generations: 2, terms: 1, attempts: 2 };
const two: Shape = { bootstrap: 2, peers: 0, from: 'serving', generations: 2, terms: 2, attempts: 1 };
const mixed: Shape = { bootstrap: 1, peers: 1, from: 'serving', generations: 2, terms: 2, attempts: 1 };

/** These bounds are small enough for `npm test` to visit every state. */
const shapes = {
  leaders: two,
  launches: { ...one, terms: 2, reboots: true },
  budget: { ...mixed, peers: 2, terms: 1, redeploymentsPerCluster: 1 },
  operators: { ...one, operator: true },
  deletion: { ...one, operator: true, deletion: true },
  races: { ...mixed, terms: 1, operator: true, races: true },
  sizes: { ...two, generations: 1, terms: 0, sizes: { min: 1, max: 3, added: 1 } },
} satisfies Record<string, Shape>;

export const small: Readonly<Record<string, World>> = worldsOf(shapes);

/** The same worlds with wider bounds, for `npm run soak -- control-api-model`. */
export const large: Readonly<Record<string, World>> = worldsOf({
  leaders: { ...shapes.leaders, terms: 3 },
  launches: { ...shapes.launches, generations: 3, reboots: false },
  budget: { ...shapes.budget, terms: 3 },
  operators: { ...shapes.operators, terms: 2 },
  deletion: { ...shapes.deletion, terms: 2 },
  races: { ...shapes.races, terms: 2 },
  sizes: { ...shapes.sizes, terms: 1 },
});

function worldsOf(of: Readonly<Record<string, Shape>>): Record<string, World> {
  return Object.fromEntries(Object.entries(of).map(([name, shape]) => [name, worldOf(shape)]));
}
