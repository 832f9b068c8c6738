/**
 * Runs each machine as a bare pod. All durable state is in Kubernetes' own objects:
 * - Each token maps to one name, for its pod and its secret.
 * - The secret has the agent's configuration. It also records that the token was used, because anyone can
 *   delete a pod.
 * - A token that is stopped before its launch gets a tombstone, which is an empty secret.
 * - The pod of a machine that has exited stays for its log, for as long as the rows have that machine.
 *
 * Generations share no address, so `stop` may give up on a pod whose Kubernetes node is dead. That does not apply to
 * a program with a disk, whose stop needs proof. docs/explanation/healing.md states the guarantee.
 */

import { launchLimits, PROGRAM_CONTAINER, runnerAbilities } from '@skep/contract';
import type { Host } from '@skep/host';
import { KeyedQueue, sleep } from '@skep/host/timing';
import { BUSYBOX } from '@skep/linux';
import {
  calledOffError,
  type DiskRestorer,
  EndUnconfirmed,
  FaultDelayed,
  LaunchError,
  type LaunchedMachine,
  type Launcher,
  type LauncherDisks,
  type LaunchRequest,
  type MachineExit,
  type MachineRef,
  type MachineRemains,
  type StopOptions,
} from '../../ports/launcher.ts';
import type { SecretStore } from '../../ports/secret-store.ts';
import { containerName, labels, machineOf } from '../docker/naming.ts';
import { WatchedMachines } from '../watched-machines.ts';
import { BUDGETS, type KubernetesAccess, KubernetesApi, KubernetesError } from './api.ts';
import { applyBudgets, markMovablePods } from './budgets.ts';
import { ClaimStore } from './claim-store.ts';
import { Claims } from './claims.ts';
import { endCheckName, endCheckPod, type PodTrace } from './end-check.ts';
import { imageProbePod } from './image-probe.ts';
import { ImageProbes } from './image-probes.ts';
import {
  memoryBytesOf,
  metadataOf,
  type PodParts,
  type PodRequest,
  podOf,
  secretDataOf,
  shutdownMsOf,
} from './manifests.ts';
import { BLOCKED, NETWORK_TEST, NETWORK_TEST_MS, networkTestPod } from './network-test.ts';
import { PodWatch } from './pod-watch.ts';
import { podRemains } from './remains.ts';
import { kubernetesSecretStore } from './secret-store.ts';
import {
  agentOf,
  claimNameOf,
  containersOf,
  endingOf,
  fixedImageOf,
  hasEnded,
  imagesOf,
  isAbandoned,
  isRunning,
  obstacleOf,
  type Pod,
  whyUnschedulable,
} from './status.ts';

export { PodSettings } from './manifests.ts';

export interface KubernetesLauncherOptions extends KubernetesAccess, PodParts {
  /** The time that a Kubernetes node gets to accept a pod, or to confirm its end after the grace period. */
  readonly fenceMs?: number;
  /** The time that an autoscaler gets to make room for a pod. */
  readonly scheduleTimeoutSeconds: number;
  readonly testNetwork: boolean;
}

interface Secret {
  readonly metadata: { readonly uid: string; readonly labels?: Record<string, string> };
  readonly data?: object;
}

interface Watched {
  readonly machine: MachineRef;
  isStopping?: boolean;
  isPaused?: boolean;
  /** The time since which the pod's Kubernetes node has not delivered a signal. */
  failingSinceMs?: number | undefined;
}

const DEFAULT_FENCE_MS = 10_000;
/** A quota can be full for a moment, while the previous pods go away. */
const OBSTACLE_MS = 3_000;
/** This long after the fence deadline, a launch says that it is slow. The next call continues it. */
const START_MS = 10_000;
/** An end check gets this many fence deadlines to start. Kubernetes may have to pull its image and to attach its volume. */
const END_CHECK_FENCES = 6;
const CHECK_MS = 1_000;
/** Kubernetes looks for a free volume every 15 s. */
const BIND_MS = 18_000;
/** Kubernetes deletes a log with its pod, so the launcher keeps the ends of the latest ones. */
const keptLogs = { count: 200, lines: 500, characters: 64_000 };
/** Converts a number of bytes to the number of lines to request. */
const SHORT_LINE_BYTES = 16;

export class KubernetesLauncher implements Launcher {
  readonly abilities = runnerAbilities.kubernetes;
  readonly maxConcurrency = launchLimits.podsAtOnce;
  readonly api: KubernetesApi;
  readonly secretStore: SecretStore;
  readonly disks: LauncherDisks;
  readonly restorer: DiskRestorer;
  readonly remains: MachineRemains;
  readonly #host: Host;
  readonly #options: KubernetesLauncherOptions;
  readonly #fenceMs: number;
  readonly #pods: PodWatch;
  readonly #claims: Claims;
  readonly #probes: ImageProbes;
  readonly #watched = new WatchedMachines<Watched>();
  /** Serializes the launches and stops of each token. */
  readonly #queue = new KeyedQueue();
  readonly #logs = new Map<string, Promise<string>>();
  /** By cluster, the test that is in progress or has passed. */
  readonly #networkTests = new Map<string, Promise<void>>();
  #ownerUid: string | undefined;

  constructor(components: { host: Host }, options: KubernetesLauncherOptions) {
    this.#host = components.host;
    this.#options = options;
    this.#fenceMs = options.fenceMs ?? DEFAULT_FENCE_MS;
    this.api = new KubernetesApi(components.host.clock, options);
    this.secretStore = kubernetesSecretStore(this.api);
    const store = new ClaimStore({ api: this.api, clock: components.host.clock }, options.release);
    this.#claims = new Claims({ api: this.api, store, random: components.host.random }, options);
    this.disks = {
      list: (which) => store.list(which),
      delete: (disk) => store.delete(disk),
      setAside: ({ id }) => this.#claims.setAside(id),
    };
    this.restorer = this.#claims;
    this.remains = podRemains({ api: this.api, compute: components.host.compute }, options.release);
    this.#pods = new PodWatch(
      { clock: components.host.clock, api: this.api },
      { release: options.release, onChange: (token, pod) => this.#reportIfOver(token, pod) },
    );
    this.#probes = new ImageProbes(
      {
        host: components.host,
        api: this.api,
        pods: this.#pods,
        awaitStart: (...args) => this.#awaitStart(...args),
      },
      (probe) => imageProbePod(options, probe, this.#ownerUid!, this.#pods.silentNodes()),
    );
  }

  /** Finds the release and its pods. Idempotent. Rejects with Kubernetes' reason if a right is missing. */
  async start(): Promise<void> {
    const { release } = this.#options;
    this.#ownerUid ??= (await this.api.get<Secret>(`secrets/${release}`))?.metadata.uid;
    if (this.#ownerUid === undefined)
      throw new KubernetesError(`The secret ${release} is missing. Install the Helm chart again.`);
    await this.#pods.start();
  }

  /** Identifies this installation of the chart. Call `start` first. */
  get installation(): string {
    return this.#ownerUid!;
  }

  /** Stops watching. The machines keep running. */
  close(): void {
    this.#pods.close();
    this.#watched.close();
  }

  launch(request: LaunchRequest): Promise<LaunchedMachine> {
    return this.#queue.run(request.machine.token, async () => {
      for (const endMs = this.#host.clock.now() + OBSTACLE_MS; ; await sleep(this.#host.clock, CHECK_MS)) {
        try {
          return await this.#launch(request);
        } catch (error) {
          if (!(error instanceof KubernetesError)) throw error;
          if (!isRefusal(error)) throw new LaunchError('not-launched', error.message);
          if (this.#host.clock.now() >= endMs) throw new LaunchError('refused', withAdvice(error.message));
        }
      }
    });
  }

  async #launch(request: LaunchRequest): Promise<LaunchedMachine> {
    const { machine, disk } = request;
    const name = containerName(machine);
    await this.start();
    const secret = await this.api.get<Secret>(`secrets/${name}`);
    if (secret !== undefined && secret.data === undefined) throw calledOffError(machine);
    if (!secret && this.#options.testNetwork) await this.#requireNetwork(request);
    const readPod = () => this.api.get<Pod>(`pods/${name}`);
    // An interrupted launch may have left its pod, which then has the claim already.
    const isNew = !secret && !(disk && (await readPod()));
    const created = isNew ? await this.#createPod(await this.#prepare(request)) : undefined;
    const pod = created ?? (await readPod());
    if (pod !== undefined) {
      if (!secret) await this.#createSecret(machine, secretDataOf(this.#options, request, pod));
      await this.#awaitStart(name, () => this.#stop(machine, 0));
    }
    const claim = pod && claimNameOf(pod);
    const volume = disk && claim && (await this.#claims.volumeOf(claim, disk));
    const node = this.#pods.get(name)?.spec.nodeName;
    const facts = { cluster: request.config.cluster, claim, shutdownMs: shutdownMsOf(request) };
    const trace = node && JSON.stringify({ ...facts, node } satisfies PodTrace);
    return { ...this.#adopt(machine), ...(volume && { volume }), ...(trace && { trace }) };
  }

  /** Finds the `VOLUME`s of an image that Skep has not built, and provides the disk. */
  async #prepare(request: LaunchRequest): Promise<PodRequest> {
    const { config, disk } = request;
    const imageVolumes = config.image
      ? (config.imageVolumes ??
        (await this.#probes.volumesOf({ image: config.image, serviceAccount: config.serviceAccount })))
      : [];
    return {
      ...request,
      config: { ...config, imageVolumes },
      claimName: disk && (await this.#claims.provide(request)),
    };
  }

  /** The chart gives the service account and the secret of a release one name. Other releases can share the namespace. */
  async serviceAccountRefusal(name: string): Promise<string | undefined> {
    const secret = await this.api.get<Secret>(`secrets/${name}`);
    if (secret?.metadata.labels?.['app.kubernetes.io/name'] !== 'skep') return undefined;
    return `The service account ${name} belongs to a control API of Skep, so no program may have it. Create another with \`kubectl create serviceaccount\`.`;
  }

  async resolveImage(image: string, serviceAccount?: string): Promise<string> {
    await this.start();
    return this.#probes.resolve({ image, serviceAccount });
  }

  /** An image that the user has copied to the Kubernetes nodes is in no registry. */
  async imageExists(image: string, serviceAccount?: string): Promise<boolean | undefined> {
    if (this.#options.pod.groupImagePullPolicy === 'Never' || !image.includes('/')) return undefined;
    await this.start();
    return this.#probes.isInRegistry({ image, serviceAccount });
  }

  async imageOf(machine: MachineRef): Promise<string | undefined> {
    await this.start();
    const pod = this.#pods.get(containerName(machine));
    return pod && fixedImageOf(pod, PROGRAM_CONTAINER);
  }

  /** The launches of a cluster share one test. A cluster that has machines passed it before a restart. */
  async #requireNetwork(request: LaunchRequest): Promise<void> {
    const { clusterUid } = request.machine;
    const isMachine = ({ metadata: { labels: own = {} } }: Pod) =>
      own[labels.cluster] === clusterUid && own[labels.slot] !== NETWORK_TEST;
    if (!this.#networkTests.has(clusterUid) && !this.#pods.all().some(isMachine)) {
      const test = this.#testNetwork(request);
      this.#networkTests.set(clusterUid, test);
      test.catch(() => this.#networkTests.delete(clusterUid));
    }
    await this.#networkTests.get(clusterUid);
  }

  /** If a pod is slow to start, this rejects, and the next call continues with the same pods. */
  async #testNetwork(request: LaunchRequest): Promise<void> {
    const names: string[] = [];
    const remove = async () => {
      const selector = `${labels.cluster}=${request.machine.clusterUid},${labels.slot}=${NETWORK_TEST}`;
      await this.api.delete(`pods?labelSelector=${selector}&gracePeriodSeconds=0`);
      for (const name of names) await this.#pods.until(name, (pod) => !pod, this.#fenceMs);
    };
    const start = async (peer?: string) => {
      const pod = networkTestPod(this.#options, request, this.#ownerUid!, this.#pods.silentNodes(), peer);
      const { name } = pod.metadata;
      names.push(name);
      if (!this.#pods.get(name)) await this.api.create('pods', pod);
      await this.#awaitStart(name, remove);
      return this.#pods.get(name)?.status.podIP;
    };
    const peer = await start();
    if (peer) await start(peer);
    await this.#pods.until(names.at(-1)!, hasEnded, 3 * NETWORK_TEST_MS + this.#fenceMs);
    const pods = names.map((name) => this.#pods.get(name));
    const ends = pods.map((pod) => pod && agentOf(pod)?.terminated);
    await remove();
    if (ends[1]?.exitCode === 0) return;
    const blocked = ends.find((end) => end?.exitCode === BLOCKED);
    if (blocked === undefined) {
      const why = pods.map((pod) => this.#endingOf(pod)?.evidence).find(Boolean) ?? 'it timed out';
      throw new LaunchError('refused', `The network test could not be completed: ${why}. Check the image.`);
    }
    const nodes = [...new Set(pods.map((pod) => pod?.spec.nodeName))].join(' and ');
    throw new LaunchError(
      'refused',
      `The network of Kubernetes blocks ${blocked.message?.trim()}, tested on ${nodes}. ` +
        "Allow that in your firewall and network policies. The chart's value `networkPolicy: true` adds such a policy.",
    );
  }

  /** A group's image keeps its own user, unless a policy of the namespace refuses such a pod. */
  async #createPod(request: PodRequest, keepsUser = !!request.config.image): Promise<Pod | undefined> {
    const manifest = podOf(this.#options, request, this.#ownerUid!, this.#pods.silentNodes(), keepsUser);
    return this.api.create<Pod>('pods', manifest).catch((error: KubernetesError) => {
      // A quota can be full for a moment, and must not change the user of one node.
      if (!keepsUser || !isRefusal(error) || error.message.includes('quota')) throw error;
      return this.#createPod(request, false);
    });
  }

  /** Waits until the agent runs or the machine is over. After a refusal, the pod stays and may still start. */
  async #awaitStart(name: string, discard: () => Promise<void>): Promise<void> {
    const { clock } = this.#host;
    if (!(await this.#pods.until(name, Boolean, START_MS + this.#fenceMs)))
      throw new KubernetesError(`Kubernetes does not report the pod ${name}. Check the right to watch pods.`);
    const startMs = clock.now();
    let unscheduledAtMs = startMs;
    while (!(await this.#pods.until(name, (pod) => this.#endingOf(pod) || isRunning(pod!), CHECK_MS))) {
      const pod = this.#pods.get(name)!;
      const node = pod.spec.nodeName;
      const obstacle = obstacleOf(pod);
      if (obstacle !== undefined && clock.now() - startMs >= OBSTACLE_MS) {
        const error = await this.#errorOf(pod, obstacle);
        if (error !== undefined) throw error;
      }
      if (node === undefined) unscheduledAtMs = clock.now();
      // Kubernetes keeps placing pods on a dead node until it notices the death.
      const isIgnored = pod.status.startTime === undefined && clock.now() - unscheduledAtMs > this.#fenceMs;
      if (isIgnored && this.#pods.suspect(node!, clock.now() - this.#fenceMs)) {
        await discard();
        throw new LaunchError('no-capacity', `The Kubernetes node ${node} did not accept the pod ${name}.`);
      }
      if (clock.now() - startMs > START_MS + this.#fenceMs)
        throw new KubernetesError(`The pod ${name} is still starting. ${obstacle ?? ''}`.trim());
    }
  }

  /** Decides whether a pod that cannot start is worth waiting for. Undefined if it is too early to tell. */
  async #errorOf(pod: Pod, obstacle: string): Promise<LaunchError | undefined> {
    const reason = whyUnschedulable(pod);
    if (reason === undefined) return new LaunchError('refused', obstacle);
    const ageMs = this.#host.clock.wallTime() - Date.parse(pod.metadata.creationTimestamp!);
    const claim = claimNameOf(pod);
    if (claim && /unbound immediate PersistentVolumeClaims|available persistent volumes/.test(reason)) {
      const lack = await this.#claims.lackOfStorage(claim);
      return lack && ageMs >= BIND_MS ? new LaunchError('refused', lack) : undefined;
    }
    const { scheduleTimeoutSeconds: seconds } = this.#options;
    return ageMs < seconds * 1_000
      ? new LaunchError('no-room', `${reason} Skep waits up to ${seconds} s for an autoscaler.`)
      : new LaunchError('refused', obstacle);
  }

  stop(machine: MachineRef, { graceMs, needsProof, trace }: StopOptions): Promise<void> {
    return this.#queue.run(machine.token, () =>
      needsProof ? this.#stopWithProof(machine, graceMs, trace) : this.#stop(machine, graceMs),
    );
  }

  /** Never deletes by force, so the kubelet can still confirm the end when it returns. */
  async #stopWithProof(machine: MachineRef, graceMs: number, trace: string | undefined): Promise<void> {
    const name = containerName(machine);
    await this.start();
    const pod = this.#pods.get(name);
    if (pod !== undefined && !hasEnded(pod)) await this.#deleteGracefully(machine, pod, graceMs);
    if (!this.#pods.hasSeenEnd(name)) {
      if (this.#pods.get(name)) throw new EndUnconfirmed(noConfirmationBy(pod?.spec.nodeName));
      if (this.#pods.wasForced(name)) throw new EndUnconfirmed('Its pod was deleted by force.');
      if (trace === undefined)
        throw new EndUnconfirmed('Its pod is gone, and Skep does not know where it ran.');
      await this.#requireEndCheck(machine, JSON.parse(trace));
    }
    this.#watched.exited(machine, 'stopped');
  }

  /** Rejects with `EndUnconfirmed` unless an end check confirms the end. A slow check stays for the next call. */
  async #requireEndCheck(machine: MachineRef, trace: PodTrace): Promise<void> {
    const name = endCheckName(machine);
    const claim = trace.claim && (await this.#claims.isMountable(trace.claim)) ? trace.claim : undefined;
    if (!this.#pods.get(name) && !this.#pods.hasSeenEnd(name)) {
      const manifest = endCheckPod(this.#options, machine, this.#ownerUid!, { ...trace, claim });
      await this.api.create('pods', manifest).catch((error: KubernetesError) => {
        if (!isRefusal(error)) throw error;
        throw new EndUnconfirmed(`Skep cannot start the pod that checks this: ${withAdvice(error.message)}`);
      });
      await this.#pods.until(name, Boolean, this.#fenceMs);
      await this.#pods.until(name, hasEnded, END_CHECK_FENCES * this.#fenceMs + trace.shutdownMs);
    }
    const check = this.#pods.get(name);
    const isConfirmed = this.#pods.hasSeenEnd(name);
    // An end check would keep its claim from being deleted.
    if (check && (hasEnded(check) || claimNameOf(check) !== claim)) await this.#removeEndCheck(machine);
    if (isConfirmed) return;
    const obstacle = check && (obstacleOf(check) ?? check.status.message);
    throw new EndUnconfirmed(`${noConfirmationBy(trace.node)} ${obstacle ?? ''}`.trim());
  }

  async #removeEndCheck(machine: MachineRef): Promise<void> {
    const name = endCheckName(machine);
    if (this.#pods.get(name)) await this.api.delete(`pods/${name}?gracePeriodSeconds=0`);
  }

  async #stop(machine: MachineRef, graceMs: number): Promise<void> {
    const name = containerName(machine);
    await this.start();
    const pod = await this.api.get<Pod>(`pods/${name}`);
    // An agent that has started has its secret. Without a secret, no pod of this name can start.
    if (!pod?.status.podIP) {
      await this.#createSecret(machine).catch((error: KubernetesError) => {
        // A quota or a missing right blocks the launch as well, and must not keep a cluster from being deleted.
        if (error.status !== 403) throw error;
      });
    }
    if (pod !== undefined && !hasEnded(pod)) await this.#delete(machine, pod, graceMs);
    await this.#removeEndCheck(machine);
    this.#watched.exited(machine, 'stopped');
  }

  async #delete(machine: MachineRef, pod: Pod, graceMs: number): Promise<void> {
    const { name } = pod.metadata;
    // Do not wait for a silent node again, or each round of replacements would take another deadline.
    const isSilent = isAbandoned(pod) || this.#pods.silentNodes().includes(pod.spec.nodeName ?? '');
    if (!isSilent && (await this.#deleteGracefully(machine, pod, graceMs))) return;
    await this.#requestDeletion(machine, 0);
    await this.#pods.until(name, hasEnded, this.#fenceMs);
  }

  /** Resolves with false if the pod has not ended in time. */
  async #deleteGracefully(machine: MachineRef, { metadata, spec }: Pod, graceMs: number): Promise<boolean> {
    const { clock } = this.#host;
    const { name, deletionTimestamp } = metadata;
    // An earlier deletion has already used a part of the grace period.
    const leftMs = deletionTimestamp
      ? Math.min(graceMs, Math.max(0, Date.parse(deletionTimestamp) - clock.wallTime()))
      : graceMs;
    const dueMs = clock.now() + leftMs;
    this.#keepLog(name);
    // A grace period of 0 would delete the pod without proof of its end.
    await this.#requestDeletion(machine, Math.max(1, Math.ceil(graceMs / 1_000)));
    // A paused agent could not shut down. If this fails, the end of the grace period kills it.
    if (this.#watched.get(machine.token)?.isPaused) void this.#signal(name, 'CONT').catch(() => undefined);
    if (await this.#pods.until(name, hasEnded, leftMs + this.#fenceMs)) return true;
    this.#pods.suspect(spec.nodeName ?? '', dueMs);
    return false;
  }

  async #requestDeletion(machine: MachineRef, graceSeconds: number): Promise<void> {
    const watched = this.#watched.get(machine.token);
    if (watched !== undefined) watched.isStopping = true;
    await this.api.delete(`pods/${containerName(machine)}?gracePeriodSeconds=${graceSeconds}`);
  }

  kill(machine: MachineRef): Promise<void> {
    return this.#applyFault(machine, 'KILL');
  }

  pause(machine: MachineRef): Promise<void> {
    return this.#applyFault(machine, 'STOP');
  }

  resume(machine: MachineRef): Promise<void> {
    return this.#applyFault(machine, 'CONT');
  }

  async #applyFault(machine: MachineRef, signal: string): Promise<void> {
    const name = containerName(machine);
    await this.start();
    const watched = this.#watched.get(machine.token);
    if (watched !== undefined && signal === 'STOP') watched.isPaused = true;
    try {
      await this.#signal(name, signal);
      if (watched !== undefined)
        Object.assign(watched, { isPaused: signal === 'STOP', failingSinceMs: undefined });
    } catch (error) {
      if (!(error instanceof KubernetesError)) throw error;
      const delayed = new FaultDelayed(`SIG${signal} did not reach the pod ${name} (${error.message})`);
      if (error.isTemporary) throw delayed;
      // A kill can end the container before `exec` has reported its status.
      if (await this.#pods.until(name, (pod) => this.#endingOf(pod), OBSTACLE_MS)) return;
      if (watched === undefined) throw delayed;
      watched.failingSinceMs ??= this.#host.clock.now();
      if (this.#host.clock.now() - watched.failingSinceMs < this.#fenceMs) throw delayed;
      // The slot's replacement waits for this fault, so more retries on a dead Kubernetes node would block healing.
      watched.isStopping = true;
      await this.api.delete(`pods/${name}?gracePeriodSeconds=1`).catch(() => {
        watched.isStopping = false;
        throw delayed;
      });
      const evidence = `its pod was deleted, because SIG${signal} did not reach it (${error.message})`;
      this.#watched.exited(machine, evidence, true);
    }
  }

  /** Kubernetes has no kill or pause. This signals all processes of the agent and of the user's image. */
  async #signal(name: string, signal: string): Promise<void> {
    const pod = this.#pods.get(name);
    // The agent comes first, or it would report a killed program as failed.
    for (const container of ['agent', 'program']) {
      if (pod && containersOf(pod).some((each) => each.name === container && each.state.running))
        await this.api.exec(name, container, [BUSYBOX, 'kill', `-${signal}`, '-1']);
    }
  }

  async list(clusterUid?: string): Promise<readonly LaunchedMachine[]> {
    await this.start();
    return this.#pods.all().flatMap((pod) => {
      const machine = machineOf(this.#host.compute, pod.metadata.annotations ?? {});
      const isListed = machine && (clusterUid ?? machine.clusterUid) === machine.clusterUid;
      return isListed && !this.#endingOf(pod) ? this.#adopt(machine) : [];
    });
  }

  async baseRevision() {
    return { image: this.#options.image };
  }

  async images(clusterUid: string) {
    const path = `pods?labelSelector=${labels.cluster}=${clusterUid}`;
    return (await this.api.get<{ items: Pod[] }>(path))!.items.flatMap(imagesOf);
  }

  watch(onExit: (exit: MachineExit) => void): () => void {
    return this.#watched.listen(onExit);
  }

  missedEviction(machine: MachineRef): MachineExit | undefined {
    const ending = this.#endingOf(this.#pods.get(containerName(machine)));
    return ending?.isEvicted && { machine, ...ending };
  }

  async limitEvictions(clusterUid: string, minAvailable: ReadonlyMap<string, number>): Promise<void> {
    await this.start();
    const cluster = { release: this.#options.release, ownerUid: this.#ownerUid!, clusterUid };
    await applyBudgets(this.api, cluster, minAvailable);
    const pods = this.#pods.all().filter(({ metadata }) => metadata.labels?.[labels.cluster] === clusterUid);
    await markMovablePods(this.api, pods, minAvailable, this.#options.pod.annotations);
  }

  async logs(machine: MachineRef, tailBytes: number): Promise<string> {
    const name = containerName(machine);
    const log = await (this.#logs.get(name) ?? this.#readLog(name, Math.ceil(tailBytes / SHORT_LINE_BYTES)));
    return new TextDecoder().decode(new TextEncoder().encode(log).slice(-tailBytes));
  }

  async forget(clusterUid: string): Promise<void> {
    const selector = `labelSelector=${labels.owner}=${this.#options.release},${labels.cluster}=${clusterUid}`;
    await this.api.delete(`pods?${selector}&gracePeriodSeconds=0`);
    await this.api.delete(`secrets?${selector}`);
    await this.api.delete(`${BUDGETS}?${selector}`);
    this.#networkTests.delete(clusterUid);
  }

  /** Without `stringData`, creates a tombstone. Does nothing if the secret exists. */
  async #createSecret(machine: MachineRef, stringData?: object): Promise<void> {
    const metadata = metadataOf(this.#options, machine, this.#ownerUid!);
    await this.api.create('secrets', { metadata, stringData });
  }

  #readLog(name: string, lines: number, follow = false): Promise<string> {
    const path = `pods/${name}/log?container=agent&tailLines=${lines}&follow=${follow}`;
    return this.api.text(path).catch((error: KubernetesError) => {
      // The pod does not exist, or its agent has not started.
      if (error.status === 404 || error.status === 400) return '';
      return `The log is not available. ${error.message}\n`;
    });
  }

  #keepLog(name: string): void {
    if (this.#logs.has(name)) return;
    this.#logs.set(
      name,
      this.#readLog(name, keptLogs.lines, true).then((log) => log.slice(-keptLogs.characters)),
    );
    if (this.#logs.size > keptLogs.count) this.#logs.delete(this.#logs.keys().next().value!);
  }

  #adopt(machine: MachineRef): LaunchedMachine {
    const name = containerName(machine);
    const pod = this.#pods.get(name);
    if (!this.#watched.has(machine.token)) this.#watched.set(machine.token, { machine });
    // The caller records the launch first.
    if (this.#endingOf(pod)) this.#host.clock.setTimer(0, () => this.#reportIfOver(machine.token, pod));
    const host = pod?.status.podIP;
    const kubernetesNode = pod?.spec.nodeName;
    return { machine, name, ...(host && { host }), ...(kubernetesNode && { kubernetesNode }) };
  }

  #reportIfOver(token: string, pod: Pod | undefined): void {
    const watched = this.#watched.get(token);
    const ending = this.#endingOf(pod);
    if (watched !== undefined && !watched.isStopping && ending !== undefined)
      this.#watched.exited(watched.machine, ending.evidence, ending.isEvicted, ending.exceededLimit);
  }

  #endingOf(pod: Pod | undefined) {
    return endingOf(pod, memoryBytesOf(this.#options));
  }
}

const noConfirmationBy = (node: string | undefined) =>
  `The Kubernetes node ${node} does not confirm the end of its pod.`;

const isRefusal = ({ status = 0 }: KubernetesError) => [400, 403, 422].includes(status);

/** Adds what to do to the API server's reason for a refusal. */
function withAdvice(reason: string): string {
  if (reason.includes('PodSecurity')) {
    const label = 'pod-security.kubernetes.io/enforce=privileged';
    return `${reason}. Kernel shaping needs NET_ADMIN. Use a namespace with the label ${label}.`;
  }
  if (/serviceaccount ".*" not found/.test(reason))
    return `${reason}. Create it, or correct the group's \`serviceAccount\`.`;
  if (reason.includes('quota')) return `${reason}. Raise the quota, or use fewer or smaller nodes.`;
  return `${reason}. Check the chart's values and the rights of its service account.`;
}
