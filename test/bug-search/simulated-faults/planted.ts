/**
 * Planted faults are deliberate bugs that prove that the invariants work. Each one disables one safety rule.
 * They wrap the control API, its launcher, its store or the agents' hosts, so production code needs no test
 * switches.
 */
import type { Journal, Launcher, LaunchRequest, RedeploymentRow, Store, Write } from '@skep/control-api';
import type { Host } from '@skep/host';
import { type ClusterWorld, type Fleet, partsOf, type WorldHooks } from '@skep/sim';
import {
  acceptsAnyCredential,
  electsItself,
  forging,
  grantsLongLeases,
  hidesAdmission,
  hidesStamps,
  readingCommands,
  repeatsLastReports,
  withCurrentCluster,
  withCurrentGeneration,
  withCurrentRing,
  withCurrentTerm,
  withoutBudgets,
} from './planted-requests.ts';
import { freezingLeases, RingRewriter, trustingSuspicions } from './planted-rings.ts';

export const plants = {
  /** The control API accepts requests from leaders of old terms. */
  term: (world: ClusterWorld): WorldHooks => ({ layer: forging(world, withCurrentTerm) }),
  /** The control API treats every generation as current. */
  generation: (world: ClusterWorld): WorldHooks => ({ layer: forging(world, withCurrentGeneration) }),
  /** Retrying a launch creates a second machine. */
  token: (world: ClusterWorld): WorldHooks => ({
    launcher: (launcher) => withoutTokens(launcher, world.fleet),
  }),
  /** Leaders keep acting after their lease expires. */
  lease: (): WorldHooks => ({ layer: grantsLongLeases }),
  /** A single vote wins an election. */
  majority: (): WorldHooks => ({ layer: electsItself }),
  /** A machine votes in terms in which its predecessor may have voted. */
  admission: (): WorldHooks => ({ layer: hidesAdmission }),
  /** Votes are not durable, so a reboot loses them. */
  votes: (): WorldHooks => ({ host: forgettingVotes }),
  /** A machine counts as gone as soon as it was asked to stop. */
  stop: (world: ClusterWorld): WorldHooks => ({ launcher: (launcher) => stoppingTooEarly(launcher, world) }),
  /** A restarted control API forgets its pending launches and stops. */
  effects: (): WorldHooks => ({ rows: forgettingEffects }),
  /** A restarted control API does not find the running machines. */
  adoption: (): WorldHooks => ({ launcher: adoptingNothing }),
  /** Nodes use only a fifth of the grace period. */
  grace: (): WorldHooks => ({ launcher: cuttingGrace }),
  /** The launcher reports paused machines as exited. */
  evidence: (world: ClusterWorld): WorldHooks => ({
    launcher: (launcher) => reportingPausedAsDead(launcher, world),
  }),
  /** A join secret admits any number of machines. */
  credential: (): WorldHooks => ({ layer: acceptsAnyCredential() }),
  /** Redeployments have no budget. */
  budget: (): WorldHooks => ({ layer: withoutBudgets }),
  /** The control API ignores the Lamport timestamps of agents' requests. */
  lamport: (): WorldHooks => ({ layer: hidesStamps }),
  /** The control API mistakes a machine of a deleted cluster for the current machine with the same name. */
  uid: (world: ClusterWorld): WorldHooks => ({ layer: forging(world, withCurrentCluster) }),
  /** The ring is resized before a majority has adopted the current configuration. */
  'size-change': (world: ClusterWorld): WorldHooks => ({ layer: forging(world, withCurrentRing) }),
  /** A redeployment is stored as complete from the start. */
  complete: (): WorldHooks => ({ rows: completingAtOnce }),
  /** Commits succeed even if their rows have changed since they were read. */
  'compare-and-set': (): WorldHooks => ({ rows: comparingNothing }),
  /** Relayed leases do not count down. */
  'relayed-lease': (): WorldHooks => rewritingRings(new RingRewriter(freezingLeases)),
  /** One node's suspicion makes all other nodes declare a member dead. */
  confirmations: (): WorldHooks => rewritingRings(new RingRewriter(trustingSuspicions)),
  /** An update counts a silent ring member as healthy. */
  'update-ring': (world: ClusterWorld): WorldHooks => ({ layer: repeatsLastReports(world) }),
  /** An update assumes that a new machine inherits the old one's disk. */
  'update-copies': (): WorldHooks => ({
    launcher: (launcher) =>
      Object.assign(launcher, { abilities: { ...launcher.abilities, losesDisks: false } }),
  }),
} as const satisfies Record<string, (world: ClusterWorld) => WorldHooks>;

export type Planted = keyof typeof plants;

export const allPlanted = Object.keys(plants) as readonly Planted[];

/** Overrides some methods of a launcher. Spreading a class instance would lose its methods. */
function launcherWith(launcher: Launcher, replaced: Partial<Launcher>): Launcher {
  const { allocate, pause, resume } = launcher;
  return {
    ...(allocate === undefined ? {} : { allocate: allocate.bind(launcher) }),
    launch: (request) => launcher.launch(request),
    stop: (machine, options) => launcher.stop(machine, options),
    kill: (machine, options) => launcher.kill(machine, options),
    list: (clusterUid) => launcher.list(clusterUid),
    watch: (onExit) => launcher.watch(onExit),
    logs: (machine, tailBytes) => launcher.logs(machine, tailBytes),
    forget: (clusterUid) => launcher.forget(clusterUid),
    ...(pause === undefined ? {} : { pause: pause.bind(launcher) }),
    ...(resume === undefined ? {} : { resume: resume.bind(launcher) }),
    ...replaced,
  };
}

function withoutTokens(launcher: Launcher, fleet: Fleet): Launcher {
  return launcherWith(launcher, {
    launch: (request) => {
      const { machine } = request;
      const before = fleet.all().filter(({ ref }) => ref.token.startsWith(machine.token)).length;
      const token = before === 0 ? machine.token : `${machine.token}/${before + 1}`;
      return launcher.launch({ ...request, machine: { ...machine, token } });
    },
  });
}

const LATE_STOP_MS = 20_000;

function stoppingTooEarly(launcher: Launcher, world: ClusterWorld): Launcher {
  return launcherWith(launcher, {
    stop: async (machine, options) => {
      world.in(LATE_STOP_MS, () => void launcher.stop(machine, options).catch(() => undefined));
    },
  });
}

function adoptingNothing(launcher: Launcher): Launcher {
  return launcherWith(launcher, { list: async () => [] });
}

function cuttingGrace(launcher: Launcher): Launcher {
  const rewrite = (request: LaunchRequest): LaunchRequest => ({
    ...request,
    config: { ...request.config, graceMs: Math.max(500, Math.round(request.config.graceMs / 5)) },
  });
  return launcherWith(launcher, { launch: (request) => launcher.launch(rewrite(request)) });
}

const CHECK_EVERY_MS = 1_000;

function reportingPausedAsDead(launcher: Launcher, world: ClusterWorld): Launcher {
  return launcherWith(launcher, {
    watch: (onExit) => {
      let isWatching = true;
      const check = () => {
        if (!isWatching) return;
        for (const { ref, host } of world.fleet.living()) {
          if (host?.state === 'paused') onExit({ machine: ref, evidence: 'it failed its health check' });
        }
        world.in(CHECK_EVERY_MS, check);
      };
      world.in(CHECK_EVERY_MS, check);
      const end = launcher.watch(onExit);
      return () => {
        isWatching = false;
        end();
      };
    },
  });
}

function forgettingEffects(rows: Store & Journal): Store & Journal {
  return rowsWith(rows, {
    list: async (prefix) => (await rows.list(prefix)).filter(({ key }) => !key.includes('/effects/')),
  });
}

function rowsWith(rows: Store & Journal, replaced: Partial<Store & Journal>): Store & Journal {
  return {
    get: (key) => rows.get(key),
    list: (prefix) => rows.list(prefix),
    commit: (writes, events) => rows.commit(writes, events),
    head: (uid) => rows.head(uid),
    read: (uid, after, limit) => rows.read(uid, after, limit),
    subscribe: (uid, onAppended) => rows.subscribe(uid, onAppended),
    forget: (uid) => rows.forget(uid),
    ...replaced,
  };
}

function completingAtOnce(rows: Store & Journal): Store & Journal {
  const rewrite = (write: Write): Write => {
    const row = write.put as unknown as RedeploymentRow | undefined;
    if (row === undefined || !write.key.includes('/redeployments/') || row.state === 'cancelled')
      return write;
    return { ...write, put: { ...row, state: 'complete' } } as unknown as Write;
  };
  return rowsWith(rows, { commit: (writes, events) => rows.commit(writes.map(rewrite), events) });
}

function comparingNothing(rows: Store & Journal): Store & Journal {
  const commit: Store['commit'] = async (writes, events) => {
    const present = await Promise.all(
      writes.map(async (write) => ({
        ...write,
        expectedVersion: (await rows.get(write.key))?.version ?? 0,
      })),
    );
    return rows.commit(present, events);
  };
  return rowsWith(rows, { commit });
}

function rewritingRings(rewriter: RingRewriter): WorldHooks {
  return {
    layer: readingCommands((command) => {
      if (command.kind === 'form-ring') rewriter.learn(command.keys);
    }),
    host: (host) => rewriter.host(host),
  };
}

/** Writes votes to the wrong file, so that the agent cannot find them after a reboot. */
function forgettingVotes(host: Host): Host {
  const { files } = host;
  const isVote = (path: string) => path.includes('/ring/vote-');
  return {
    ...partsOf(host),
    files: {
      read: (path, maxBytes) => files.read(path, maxBytes),
      // Still write the bytes, so that the timing does not change.
      writeAtomic: (path, bytes) => files.writeAtomic(isVote(path) ? `${path}.cached` : path, bytes),
      append: (path, bytes) => files.append(path, bytes),
      createExclusive: (path, bytes) => files.createExclusive(path, bytes),
      list: (path) => files.list(path),
      stat: (path) => files.stat(path),
      makeDirectory: async (path) => {
        if (!isVote(path)) await files.makeDirectory(path);
      },
      remove: (path) => files.remove(path),
      readLink: (path) => files.readLink(path),
      nameRules: (directory) => files.nameRules(directory),
      freeBytes: (directory) => files.freeBytes(directory),
      lock: (path) => files.lock(path),
    },
  };
}
