/**
 * Runs machines as Docker containers. All durable state is in Docker's own objects:
 * - Each token maps to one container name, and Docker rejects duplicate names.
 * - An exited container is the record that its token was used, for as long as the rows have its machine.
 * - A token that is stopped before its launch gets a tombstone, a container that never starts.
 * - Each slot has a volume, which it keeps across generations. The disk of a program is a second one.
 * - Each cluster has a network, in which each slot has a fixed address.
 */

import { describeMissingImage, PROGRAM_CONTAINER, runnerAbilities } from '@skep/contract';
import type { Host } from '@skep/host';
import { KeyedQueue } from '@skep/host/timing';
import { VOLUME_DIRECTORY } from '@skep/linux';
import {
  type AllocateOptions,
  calledOffError,
  type KeptImages,
  LaunchError,
  type LaunchedMachine,
  type Launcher,
  type LaunchRequest,
  type MachineExit,
  type MachineRef,
  type MachineRemains,
  type SlotAddresses,
} from '../../ports/launcher.ts';
import { WatchedMachines } from '../watched-machines.ts';
import { DockerAddresses, subnetOf } from './addresses.ts';
import { forCompanions, prepareVolumes, startCompanions } from './companions.ts';
import {
  type ContainerLimits,
  type ContainerParts,
  companionsOf,
  configFiles,
  containerOf,
  evidenceOf,
  tombstoneOf,
} from './containers.ts';
import { DeathWatch } from './deaths.ts';
import { DockerDisks } from './disks.ts';
import { type ContainerDetails, type DockerEngine, isAlive } from './engine.ts';
import { asLaunch, EngineError } from './engine-error.ts';
import { keepImages } from './kept-images.ts';
import { containerName, type Labels, labels, machineOf, networkName, shortId } from './naming.ts';
import { removeLabelled, removeMachine } from './remains.ts';

export interface DockerLauncherOptions {
  /** Identifies this control API's containers on a shared engine. It must stay the same across restarts. */
  readonly owner: string;
  readonly image: string;
  readonly limits?: ContainerLimits;
  /** Environment variables for the agents in addition to SKEP_CONFIG, as `NAME=VALUE`. */
  readonly environment?: readonly string[];
  /** Files and directories to mount read-only, at the same paths as on the Docker host. */
  readonly content?: readonly string[];
  /** Returns this computer's IPv4 ranges, which clusters must not use. */
  readonly ownRanges?: () => readonly string[];
  /**
   * Makes the control API also listen on the gateway address of a cluster's network. If omitted, machines use
   * the `apiUrl` from the launch request. Rejects with `HostError`.
   */
  readonly serveAt?: (address: string) => Promise<ServedAt>;
}

export interface ServedAt {
  readonly url: string;
  close(): Promise<void>;
}

export class DockerLauncher implements Launcher {
  readonly abilities = runnerAbilities.docker;
  readonly disks: DockerDisks;
  readonly remains: MachineRemains = {
    list: async (clusterUid) =>
      (await this.#engine.containers(this.#ownerLabels(clusterUid))).flatMap(
        (container) => machineOf(this.#host.compute, container.labels) ?? [],
      ),
    discard: (machine, { keptBuilds }) =>
      this.#queue.run(machine.token, () =>
        removeMachine(this.#engine, machine, this.#slotLabels(machine), keptBuilds),
      ),
  };
  readonly #host: Host;
  readonly #engine: DockerEngine;
  readonly #options: DockerLauncherOptions;
  readonly #parts: ContainerParts;
  readonly #addresses: DockerAddresses;
  readonly #deaths: DeathWatch;
  readonly #watched = new WatchedMachines<MachineRef>();
  /** Serializes the operations on each token, and on each cluster's network. */
  readonly #queue = new KeyedQueue();
  /** The control API's listener in each cluster's network, by cluster UID. Empty without `serveAt`. */
  readonly #listeners = new Map<string, ServedAt & { readonly gateway: string }>();

  constructor(components: { host: Host; engine: DockerEngine }, options: DockerLauncherOptions) {
    this.#host = components.host;
    this.#engine = components.engine;
    this.#options = options;
    const { owner, image, limits = {}, environment = [], content = [] } = options;
    this.#parts = { owner, image, limits, environment, content };
    this.disks = new DockerDisks(components, { owner });
    this.#addresses = new DockerAddresses(components.host, {
      inUse: async () => [
        ...(options.ownRanges?.() ?? []),
        ...(await this.#engine.networks()).flatMap(({ subnets }) => subnets),
      ],
      ownSubnets: async () =>
        (await this.#engine.networks(this.#ownerLabels())).flatMap(({ subnets }) => subnets),
    });
    this.#deaths = new DeathWatch(
      { clock: components.host.clock, engine: components.engine },
      {
        withLabels: this.#ownerLabels(),
        onDeath: ({ labels: found }) => void this.#onDeath(found),
        onConnected: () => void this.#checkMissedExits().catch(() => undefined),
      },
    );
  }

  /**
   * Checks that Docker responds and has the image, then starts listening in the networks of existing
   * clusters. Rejects with `EngineError`.
   */
  async start(): Promise<void> {
    const { image } = this.#options;
    if (!(await this.#engine.hasImage(image))) {
      throw new EngineError(
        `there is no Docker image ${image}: build it with \`docker build -t ${image} .\``,
        404,
      );
    }
    for (const { labels: found, subnets } of await this.#engine.networks(this.#ownerLabels())) {
      const clusterUid = found[labels.cluster];
      const [subnet] = subnets;
      if (clusterUid !== undefined && subnet !== undefined)
        await this.#network(clusterUid, subnet.split('/')[0]!);
    }
  }

  /** Stops watching. The machines keep running. */
  close(): void {
    this.#deaths.close();
    this.#watched.close();
  }

  allocate(
    count: number,
    taken: readonly SlotAddresses[],
    options: Pick<AllocateOptions, 'clusterUid'> & Partial<AllocateOptions>,
  ): Promise<readonly SlotAddresses[]> {
    return this.#addresses.allocate(count, taken, options);
  }

  hasImage(image: string): Promise<boolean> {
    return this.#engine.hasImage(image);
  }

  /** An image that was built here has no digest, so the ID stands for it. */
  resolveImage(image: string): Promise<string> {
    return this.#engine.imageId(image);
  }

  imageExists(image: string): Promise<boolean> {
    return this.hasImage(image);
  }

  keepImages(clusterUid: string, images: KeptImages): Promise<void> {
    return this.#queue.run(clusterUid, () => keepImages(this.#engine, clusterUid, images));
  }

  async imageOf(machine: MachineRef): Promise<string | undefined> {
    return (await this.#engine.find(`${containerName(machine)}-${PROGRAM_CONTAINER}`))?.imageId;
  }

  /** Uses the image's ID, because a new build can keep the tag. */
  async baseRevision() {
    return { image: await this.#engine.imageId(this.#options.image) };
  }

  images(clusterUid: string) {
    return this.#engine.images({ [labels.cluster]: clusterUid });
  }

  launch(request: LaunchRequest): Promise<LaunchedMachine> {
    return this.#queue.run(request.machine.token, () => asLaunch(() => this.#launch(request)));
  }

  async #launch(request: LaunchRequest): Promise<LaunchedMachine> {
    const { machine } = request;
    const { listen, hasClients } = request.config;
    for (;;) {
      const found = await this.#engine.find(containerName(machine));
      if (found?.labels[labels.calledOff] !== undefined) throw calledOffError(machine);
      if (found !== undefined && found.state !== 'created') {
        if (found.state === 'running') {
          const { companions } = await this.#companionsOf(request, found);
          await startCompanions(this.#engine, { owner: this.#parts.owner, machine }, companions);
        }
        return this.#adopt(machine, found);
      }
      const served = await this.#network(machine.clusterUid, listen.host!, hasClients);
      // An interrupted launch can leave a container that never started. Reuse it and write its configuration
      // again.
      const id = found?.id ?? (await this.#create(request));
      if (id === undefined) continue;
      const config = served === undefined ? request.config : { ...request.config, apiUrl: served.url };
      await this.#engine.putFiles(id, VOLUME_DIRECTORY, configFiles({ ...request, config }, this.#parts));
      const created = await this.#engine.find(id);
      if (created === undefined) continue;
      const { preparation } = await this.#companionsOf(request, created);
      if (preparation) await prepareVolumes(this.#engine, { owner: this.#parts.owner, machine }, preparation);
      await this.#engine.start(id).catch(async (error: unknown) => {
        if (!String(error).includes('Address already in use')) throw error;
        await this.#engine.freeLeakedAddresses(networkName(machine.clusterUid));
        await this.#engine.start(id);
      });
    }
  }

  #companionsOf(request: LaunchRequest, { labels: ofAgent }: ContainerDetails) {
    const volumes = { own: ofAgent[labels.disk]!, disk: ofAgent[labels.programDisk] };
    return companionsOf(this.#engine, this.#parts, request, volumes);
  }

  async #create(request: LaunchRequest): Promise<string | undefined> {
    const { machine, config } = request;
    // Healing may need an old image that somebody has removed. Without this check, the agent would start alone.
    if (config.image !== undefined && !(await this.hasImage(config.image)))
      throw new LaunchError('not-launched', describeMissingImage(config.image));
    const disk = request.disk && (await this.disks.provide(request));
    const own = await this.#ownVolumeFor(request);
    await this.#engine.createVolume(own, this.#slotLabels(machine));
    return this.#engine.create(containerName(machine), containerOf(this.#parts, request, { own, disk }));
  }

  /**
   * Returns the volume of the slot's previous machine, or a new name if there is none or `emptyDisk` is set.
   */
  async #ownVolumeFor({ machine, emptyDisk }: LaunchRequest): Promise<string> {
    const before = emptyDisk
      ? []
      : (await this.#engine.containers(this.#slotLabels(machine))).flatMap(({ labels: found }) => {
          const disk = found[labels.disk];
          return disk === undefined ? [] : [{ disk, at: launchOrder(found) }];
        });
    const last = before.sort((a, b) => b.at - a.at)[0];
    return last?.disk ?? containerName(machine);
  }

  stop(machine: MachineRef, { graceMs }: { graceMs: number }): Promise<void> {
    return this.#queue.run(machine.token, async () => {
      for (;;) {
        const found = await this.#engine.find(containerName(machine));
        if (found === undefined) {
          if (await this.#engine.create(containerName(machine), tombstoneOf(this.#parts, machine))) return;
        } else if (isAlive(found.state)) {
          if (found.state === 'paused') await forCompanions(this.#engine, machine, 'paused', 'resume');
          await this.#engine.stop(found.id, graceMs);
        } else if (found.state !== 'created') return this.#watched.exited(machine, 'stopped');
        else if (found.labels[labels.calledOff] !== undefined) return;
        // Remove the container that never started, so that the next iteration can create a tombstone. If it
        // has started in the meantime, Docker keeps it and the next iteration stops it.
        else await this.#engine.remove(found.id);
      }
    });
  }

  async kill(machine: MachineRef): Promise<void> {
    // The agent's container cannot end while a frozen process is in its namespace.
    await forCompanions(this.#engine, machine, 'paused', 'kill');
    await this.#engine.kill(containerName(machine));
  }

  async pause(machine: MachineRef): Promise<void> {
    await this.#engine.pause(containerName(machine));
    await forCompanions(this.#engine, machine, 'running', 'pause');
  }

  async resume(machine: MachineRef): Promise<void> {
    await forCompanions(this.#engine, machine, 'paused', 'resume');
    await this.#engine.resume(containerName(machine));
  }

  async list(clusterUid?: string): Promise<readonly LaunchedMachine[]> {
    const found = await this.#engine.containers(this.#ownerLabels(clusterUid));
    return found.flatMap((container) => {
      const machine = machineOf(this.#host.compute, container.labels);
      return machine !== undefined && isAlive(container.state) ? [this.#adopt(machine, container)] : [];
    });
  }

  watch(onExit: (exit: MachineExit) => void): () => void {
    this.#deaths.start();
    return this.#watched.listen(onExit);
  }

  logs(machine: MachineRef, tailBytes: number): Promise<string> {
    return this.#engine.logs(containerName(machine), tailBytes);
  }

  apiHosts(): readonly string[] {
    return [...this.#listeners.values()].map(({ gateway }) => gateway);
  }

  async forget(clusterUid: string): Promise<void> {
    await removeLabelled(this.#engine, this.#ownerLabels(clusterUid));
    await this.keepImages(clusterUid, { pinned: [], declared: [] });
    await this.#closeListener(clusterUid);
  }

  // ---- exits

  #adopt(machine: MachineRef, { id, state }: Pick<ContainerDetails, 'id' | 'state'>): LaunchedMachine {
    this.#watched.set(machine.token, machine);
    if (!isAlive(state)) void this.#reportIfExited(machine);
    return { machine, name: shortId(id) };
  }

  async #onDeath(found: Labels): Promise<void> {
    const machine = machineOf(this.#host.compute, found);
    if (machine !== undefined && this.#watched.has(machine.token)) await this.#reportIfExited(machine);
  }

  /** Detects exits that happened while the event stream was down. */
  async #checkMissedExits(): Promise<void> {
    const living = new Set((await this.list()).map(({ machine }) => machine.token));
    for (const machine of [...this.#watched.values()]) {
      if (!living.has(machine.token)) await this.#reportIfExited(machine);
    }
  }

  /** Reports the machine's exit and its cause, unless the container is still alive. */
  async #reportIfExited(machine: MachineRef): Promise<void> {
    try {
      const found = await this.#engine.find(containerName(machine));
      if (found === undefined) this.#watched.exited(machine, 'its container was removed');
      else if (!isAlive(found.state)) this.#watched.exited(machine, evidenceOf(found));
    } catch {
      // Docker is unreachable. All watched machines are checked when the event stream reconnects.
    }
  }

  // ---- networks

  /**
   * Creates the network that contains `address` and makes the control API listen in it. Each launch checks again, because
   * `docker system prune` removes a network without containers. An internal network has no route to other computers.
   */
  #network(clusterUid: string, address: string, isInternal = false): Promise<ServedAt | undefined> {
    return this.#queue.run(clusterUid, () => this.#openNetwork(clusterUid, address, isInternal));
  }

  async #openNetwork(
    clusterUid: string,
    address: string,
    isInternal: boolean,
  ): Promise<ServedAt | undefined> {
    const { cidr, gateway, dynamicRange } = subnetOf(address);
    const networks = await this.#engine.networks(this.#ownerLabels());
    if (!networks.some((network) => network.labels[labels.cluster] === clusterUid)) {
      // A cluster that the store has lost may still hold the subnet of its disks.
      const lost = networks.find(({ subnets }) => subnets.includes(cidr))?.labels[labels.cluster];
      if (lost !== undefined && (await this.list(lost)).length === 0) await this.forget(lost);
      await this.#engine.createNetwork({
        Name: networkName(clusterUid),
        Driver: 'bridge',
        Internal: isInternal,
        Labels: this.#ownerLabels(clusterUid),
        IPAM: { Driver: 'default', Config: [{ Subnet: cidr, Gateway: gateway, IPRange: dynamicRange }] },
      });
    }
    if (this.#listeners.get(clusterUid)?.gateway === gateway) return this.#listeners.get(clusterUid);
    await this.#closeListener(clusterUid);
    const served = await this.#options.serveAt?.(gateway).catch((error: unknown) => {
      throw new EngineError(
        `the control API cannot listen on ${gateway}, the gateway of ${networkName(clusterUid)}: run the Docker engine on this computer, or run the control API in a container as compose.yaml does`,
        undefined,
        { cause: error },
      );
    });
    if (served !== undefined)
      this.#listeners.set(clusterUid, { url: served.url, close: () => served.close(), gateway });
    return served;
  }

  async #closeListener(clusterUid: string): Promise<void> {
    const listener = this.#listeners.get(clusterUid);
    this.#listeners.delete(clusterUid);
    await listener?.close();
  }

  #slotLabels({ clusterUid, slot }: Pick<MachineRef, 'clusterUid' | 'slot'>): Record<string, string> {
    return { ...this.#ownerLabels(clusterUid), [labels.slot]: slot };
  }

  #ownerLabels(clusterUid?: string): Record<string, string> {
    const { owner } = this.#options;
    return { [labels.owner]: owner, ...(clusterUid === undefined ? {} : { [labels.cluster]: clusterUid }) };
  }
}

/** Sort key that orders a slot's machines by generation, then by attempt. */
function launchOrder(found: Labels): number {
  return Number(found[labels.generation]) * 1e6 + Number(found[labels.attempt]);
}
