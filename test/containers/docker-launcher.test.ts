import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createNodeHost } from '@skep/host/node';
import { beforeAll, describe, expect, it } from 'vitest';
import { DockerEngine } from '../../control-api/src/launchers/docker/engine.ts';
import {
  DockerLauncher,
  type DockerLauncherOptions,
} from '../../control-api/src/launchers/docker/launcher.ts';
import { containerName } from '../../control-api/src/launchers/docker/naming.ts';
import { fixtureWorld, requestFor } from '../../control-api/src/launchers/testing/fixture-machine.ts';
import type { MachineExit, MachineRef } from '../../control-api/src/ports/launcher.ts';
import {
  clusterUid,
  describeLauncher,
  type LauncherWorld,
} from '../../control-api/src/ports/launcher-compliance.ts';
import { fixtureImage } from './image.ts';
import { dockerSocket } from './socket.ts';

const BUILD_MS = 900_000;
const TEST_MS = 240_000;

const docker = (...args: string[]) => execFileSync('docker', args, { encoding: 'utf8' }).trim();
const inspect = (name: string) => JSON.parse(docker('inspect', name))[0];

type DockerWorld = LauncherWorld & {
  readonly launcher: DockerLauncher;
  readonly owner: string;
  restart(): DockerLauncher;
};

async function createWorld(options: Partial<DockerLauncherOptions> = {}): Promise<DockerWorld> {
  const host = createNodeHost();
  const engine = new DockerEngine();
  const owner = randomBytes(8).toString('hex');
  const launchers: DockerLauncher[] = [];
  const make = () => {
    const launcher = new DockerLauncher({ host, engine }, { owner, image: fixtureImage(), ...options });
    launchers.push(launcher);
    return launcher;
  };
  return {
    ...fixtureWorld,
    launcher: make(),
    owner,
    compute: host.compute,
    restart() {
      launchers.at(-1)!.close();
      return make();
    },
    async isRunning(machine) {
      return (await engine.find(containerName(machine)))?.state === 'running';
    },
    async close() {
      await launchers.at(-1)!.forget(clusterUid);
      for (const launcher of launchers) launcher.close();
      await host.close();
      for (const kind of ['container', 'network', 'volume']) {
        const all = kind === 'container' ? ['--all'] : [];
        expect(docker(kind, 'ls', ...all, '--quiet', '--filter', `label=skep.control-api=${owner}`)).toBe('');
      }
    },
  };
}

describe('DockerLauncher (needs a Docker engine)', { timeout: TEST_MS }, () => {
  beforeAll(() => void fixtureImage(), BUILD_MS);

  describeLauncher('DockerLauncher', createWorld);

  const inWorld = async (
    body: (world: DockerWorld) => Promise<void>,
    options?: Partial<DockerLauncherOptions>,
  ) => {
    const world = await createWorld(options);
    try {
      await body(world);
    } finally {
      await world.close();
    }
  };
  const foldersOn = (machine: MachineRef) =>
    docker(
      'run',
      '--rm',
      '--volume',
      `${diskOf(machine)}:/data:ro`,
      '--entrypoint',
      'ls',
      fixtureImage(),
      '/data',
    );
  const diskOf = (machine: MachineRef) => inspect(containerName(machine)).Mounts[0].Name;

  it('keeps a slot’s address and disk across generations, and uses an empty disk on request', () =>
    inWorld(async (world) => {
      const { launcher } = world;
      const first = await requestFor(world);
      const { listen } = first.config;
      await launcher.launch(first);
      await launcher.kill(first.machine);
      await launcher.stop(first.machine, { graceMs: 0 });
      const second = await requestFor(world, { generation: 2, listen });
      await launcher.launch(second);
      await world.until(async () => (await launcher.logs(second.machine, 100)).includes('alive'));
      const [network] = Object.values(inspect(containerName(second.machine)).NetworkSettings.Networks);
      expect(network).toMatchObject({ IPAddress: listen.host });
      expect(diskOf(second.machine)).toBe(diskOf(first.machine));
      expect(foldersOn(second.machine).split('\n')).toEqual(['1.1', '2.1', 'slot']);
      await launcher.stop(second.machine, { graceMs: 5_000 });
      expect(await launcher.logs(second.machine, 100)).toBe('alive\nreceived SIGTERM\n');
      expect(await launcher.logs(second.machine, 5)).toBe('TERM\n');
      const third = await requestFor(world, { generation: 3, listen, emptyDisk: true });
      await launcher.launch(third);
      expect(diskOf(third.machine)).not.toBe(diskOf(second.machine));
      expect(foldersOn(third.machine).split('\n')).toEqual(['3.1', 'slot']);
    }));

  it('runs a machine with minimal privileges and keeps its join secret private', () =>
    inWorld(
      async (world) => {
        const request = await requestFor(world);
        await world.launcher.launch(request);
        const name = containerName(request.machine);
        const shown = docker('inspect', name);
        expect(shown).not.toContain(request.config.joinSecret);
        expect(inspect(name).HostConfig).toMatchObject({
          ReadonlyRootfs: true,
          CapDrop: ['ALL'],
          SecurityOpt: ['no-new-privileges'],
          Memory: 256 * 1024 ** 2,
          NanoCpus: 500_000_000,
        });
        const seen = (script: string) => docker('exec', name, 'sh', '-c', script);
        expect(seen('stat -c "%u %a" $SKEP_CONFIG $(dirname $SKEP_CONFIG)')).toBe('10001 600\n10001 700');
        expect(seen('cat $SKEP_CONFIG')).toContain(request.config.joinSecret);
        expect(seen(`cat ${import.meta.filename} | head -1`)).toContain('import');
        expect(() => seen('touch /skep/x 2>/dev/null')).toThrow();
      },
      { limits: { memoryBytes: 256 * 1024 ** 2, cpus: 0.5 }, content: [import.meta.filename] },
    ));

  it('reports that a machine exceeded its memory limit', () =>
    inWorld(
      async (world) => {
        const exits: MachineExit[] = [];
        world.launcher.watch((exit) => exits.push(exit));
        await world.launcher.launch(await requestFor(world, { behaviour: 4 }));
        await world.until(() => exits.length > 0);
        expect(exits[0]?.evidence).toBe('killed by the kernel: it needed more than its 96 MiB of memory');
      },
      { limits: { memoryBytes: 96 * 1024 ** 2 } },
    ));

  it('explains how to build a missing image', () =>
    inWorld(
      async ({ launcher }) => {
        await expect(launcher.start()).rejects.toThrow(
          'there is no Docker image skep-none:1: build it with `docker build -t skep-none:1 .`',
        );
      },
      { image: 'skep-none:1' },
    ));

  it('detects exits that happened while the engine was unreachable', async () => {
    const proxy = await openProxy();
    const host = createNodeHost();
    const engine = new DockerEngine({ socketPath: proxy.socketPath });
    const launcher = new DockerLauncher({ host, engine }, { owner: proxy.owner, image: fixtureImage() });
    const exits: MachineExit[] = [];
    launcher.watch((exit) => exits.push(exit));
    const world = { launcher, compute: host.compute };
    try {
      const request = await requestFor(world);
      await launcher.launch(request);
      proxy.shut();
      docker('kill', containerName(request.machine));
      proxy.open();
      const deadline = performance.now() + 60_000;
      while (exits.length === 0 && performance.now() < deadline) await sleep(20);
      expect(exits).toEqual([{ machine: request.machine, evidence: 'killed by SIGKILL' }]);
    } finally {
      proxy.open();
      await launcher.forget(clusterUid);
      launcher.close();
      await host.close();
      proxy.close();
    }
  });
});

/** A proxy for the Docker socket. `shut()` drops all connections and rejects new ones until `open()`. */
async function openProxy() {
  const directory = mkdtempSync(join(tmpdir(), 'skep-gate-'));
  const socketPath = join(directory, 'docker.sock');
  const sockets = new Set<Socket>();
  let isOpen = true;
  const server = createServer((near) => {
    if (!isOpen) return near.destroy();
    const far = connect(dockerSocket);
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(from);
      from.pipe(to);
      from.on('error', () => to.destroy()).on('close', () => to.destroy());
    }
  }).listen(socketPath);
  await once(server, 'listening');
  return {
    socketPath,
    owner: randomBytes(8).toString('hex'),
    shut() {
      isOpen = false;
      for (const socket of sockets) socket.destroy();
      sockets.clear();
    },
    open() {
      isOpen = true;
    },
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
      rmSync(directory, { recursive: true });
    },
  };
}
