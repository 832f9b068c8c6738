import { execFile, execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createNodeHost } from '@skep/host/node';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ComposeLauncher } from '../../control-api/src/launchers/compose/launcher.ts';
import { DockerEngine } from '../../control-api/src/launchers/docker/engine.ts';
import {
  behaviours,
  fixtureWorld,
  requestFor,
} from '../../control-api/src/launchers/testing/fixture-machine.ts';
import { describeLauncher, type LauncherWorld } from '../../control-api/src/ports/launcher-compliance.ts';
import { fixtureImage, freeSubnet } from './image.ts';

const BUILD_MS = 900_000;
const TEST_MS = 240_000;
const CONTAINERS = 3;

describe('ComposeLauncher (needs docker-compose)', { timeout: TEST_MS }, () => {
  const project = `skeptest${randomBytes(4).toString('hex')}`;
  const directory = mkdtempSync(join(tmpdir(), 'skep-compose-'));
  const compose = (...args: string[]) =>
    execFileSync('docker-compose', ['--project-name', project, '--file', 'compose.yaml', ...args], {
      cwd: directory,
      stdio: 'ignore',
    });
  beforeAll(async () => {
    const { subnet, rest } = freeSubnet();
    const service = {
      image: fixtureImage(),
      environment: { SKEP_CONFIG: '/config/agent.json', SKEP_AWAIT_CONFIG: '1' },
      networks: ['cluster'],
      tmpfs: ['/config:uid=10001,gid=10001,mode=700'],
    };
    const project = {
      services: {
        peer: { ...service, labels: { 'skep.role': 'peer' }, scale: CONTAINERS },
        seed: { ...service, labels: { 'skep.role': 'peer', 'skep.seeds': 'true' }, scale: 0 },
        leech: { ...service, labels: { 'skep.role': 'peer', 'skep.seeds': 'false' }, scale: 0 },
      },
      networks: { cluster: { ipam: { config: [{ subnet, ip_range: rest }] } } },
    };
    writeFileSync(join(directory, 'compose.yaml'), JSON.stringify(project));
    compose('up', '--detach');
  }, BUILD_MS);
  afterAll(() => {
    compose('down', '--volumes', '--timeout', '0');
    rmSync(directory, { recursive: true });
  }, TEST_MS);

  async function createWorld(): Promise<LauncherWorld> {
    const host = createNodeHost();
    const engine = new DockerEngine();
    const records = mkdtempSync(join(directory, 'records-'));
    const launchers: ComposeLauncher[] = [];
    const make = () => {
      const launcher = new ComposeLauncher({ host, engine }, { project, directory: records });
      launchers.push(launcher);
      return launcher;
    };
    return {
      ...fixtureWorld,
      launcher: make(),
      compute: host.compute,
      restart() {
        launchers.at(-1)!.close();
        return make();
      },
      async isRunning({ token }) {
        const found = (await launchers.at(-1)!.list()).find(({ machine }) => machine.token === token);
        return found !== undefined && (await engine.find(found.name))?.state === 'running';
      },
      async close() {
        const last = launchers.at(-1)!;
        for (const { machine } of await last.list()) await last.stop(machine, { graceMs: 0 });
        for (const launcher of launchers) launcher.close();
        await host.close();
      },
    };
  }

  describeLauncher('ComposeLauncher', createWorld);

  it('does not reuse a container that was stopped externally until it is started again', async () => {
    const world = await createWorld();
    const engine = new DockerEngine();
    try {
      const { launcher } = world;
      launcher.watch(() => undefined);
      // This machine exits slowly, so the launcher's stop overlaps with `docker stop`.
      const machine = await requestFor(world, { behaviour: behaviours['ignores-stop'] });
      const { name } = await launcher.launch(machine);
      await world.until(async () => (await launcher.logs(machine.machine, 100)).includes('alive'));
      const signalled = new Set<string>();
      const unfollow = await engine.watchEvents(
        { 'com.docker.compose.project': project },
        Date.now(),
        ({ id, kind }) => kind === 'sigterm' && signalled.add(id.slice(0, name.length)),
        () => undefined,
      );
      const stopping = promisify(execFile)('docker', ['stop', '--time', '3', name]);
      await world.until(() => signalled.has(name));
      unfollow();
      await launcher.stop(machine.machine, { graceMs: 10_000 });
      await stopping;
      expect((await engine.find(name))?.state).toBe('exited');
      const launchOf = async (slot: string) => launcher.launch(await requestFor(world, { slot }));
      const others = [await launchOf('peer-2'), await launchOf('peer-3')];
      expect(others.map((other) => other.name)).not.toContain(name);
      await expect(launchOf('peer-4')).rejects.toMatchObject({ code: 'no-capacity' });
      compose('start');
      await world.until(async () => (await engine.find(name))?.state === 'running');
      expect((await launchOf('peer-4')).name).toBe(name);
    } finally {
      await world.close();
    }
  });

  it('does not use a container that Compose has created but not started', async () => {
    const world = await createWorld();
    try {
      compose('up', '--no-start', '--scale', 'peer=0', '--scale', 'leech=1');
      const launch = async () => world.launcher.launch(await requestFor(world, { slot: 'peer-2' }));
      await expect(launch()).rejects.toMatchObject({ code: 'no-capacity' });
      compose('start', 'leech');
      await launch();
    } finally {
      await world.close();
    }
  });

  it('launches the first peer only in the container with the content, even if it starts late', async () => {
    const world = await createWorld();
    const launchOf = async (slot: string) => world.launcher.launch(await requestFor(world, { slot }));
    try {
      compose('up', '--detach', '--scale', 'peer=0', '--scale', 'leech=1');
      await expect(launchOf('peer-1')).rejects.toMatchObject({ code: 'no-capacity' });
      compose('up', '--detach', '--scale', 'peer=0', '--scale', 'leech=1', '--scale', 'seed=1');
      const leech = await launchOf('peer-2');
      await expect(launchOf('peer-3')).rejects.toMatchObject({ code: 'no-capacity' });
      expect((await launchOf('peer-1')).name).not.toBe(leech.name);
    } finally {
      await world.close();
    }
  });
});
