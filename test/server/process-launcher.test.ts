import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { rulesOf } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { describe, expect, it } from 'vitest';
import { ProcessLauncher } from '../../control-api/src/launchers/process/launcher.ts';
import { rotateLog } from '../../control-api/src/launchers/process/logs.ts';
import { fixtureWorld } from '../../control-api/src/launchers/testing/fixture-machine.ts';
import { machineRef } from '../../control-api/src/ports/launcher.ts';
import {
  clusterUid,
  describeLauncher,
  type LauncherWorld,
} from '../../control-api/src/ports/launcher-compliance.ts';

const agentProgram = fileURLToPath(
  new URL('../../control-api/src/launchers/fixtures/agent.ts', import.meta.url),
);

async function createWorld(): Promise<LauncherWorld & { directory: string }> {
  const host = createNodeHost();
  const directory = mkdtempSync(join(tmpdir(), 'skep-launcher-'));
  const launchers: ProcessLauncher[] = [];
  const make = () => {
    const launcher = new ProcessLauncher({ host }, { directory, agentProgram });
    launchers.push(launcher);
    return launcher;
  };
  return {
    ...fixtureWorld,
    launcher: make(),
    directory,
    compute: host.compute,
    ownHosts: process.platform === 'linux',
    restart() {
      launchers.at(-1)!.close();
      return make();
    },
    async isRunning({ token }) {
      const living = await launchers.at(-1)!.list();
      const found = living.find(({ machine }) => machine.token === token);
      if (found === undefined) return false;
      return !execFileSync('ps', ['-o', 'state=', '-p', found.name], { encoding: 'utf8' }).startsWith('T');
    },
    async close() {
      const last = launchers.at(-1)!;
      for (const { machine } of await last.list()) await last.stop(machine, { graceMs: 0 });
      last.close();
      await host.close();
      rmSync(directory, { recursive: true });
    },
  };
}

describeLauncher('ProcessLauncher', createWorld);

describe('ProcessLauncher', () => {
  const config = {
    apiUrl: 'http://127.0.0.1:1',
    cluster: 'bees',
    clusterUid,
    slot: 'peer-1',
    role: 'peer' as const,
    group: 'others',
    generation: 1,
    attempt: 1,
    joinSecret: 'a'.repeat(64),
    listen: { host: '127.0.0.1', port: 1 },
    healthPort: 2,
    reportIntervalMs: 1_000,
    graceMs: 6_000,
    orphanMs: 60_000,
    uploadBytesPerSecond: 0,
    downloadBytesPerSecond: 0,
  };
  const name = { clusterUid, slot: 'peer-1', generation: 1, attempt: 1 };

  it('keeps the configuration private, keeps slot data across generations, and returns logs', async () => {
    const world = await createWorld();
    const { launcher, directory } = world;
    try {
      for (const generation of [1, 2]) {
        const machine = machineRef(world.compute, { ...name, generation });
        await launcher.launch({ machine, config: { ...config, generation }, rules: rulesOf({}) });
        await world.until(async () => (await launcher.logs(machine, 100)).includes('alive'));
        await launcher.stop(machine, { graceMs: 5_000 });
        expect(await launcher.logs(machine, 100)).toBe('alive\nreceived SIGTERM\n');
        expect(await launcher.logs(machine, 5)).toBe('TERM\n');
      }
      const slot = join(directory, clusterUid, 'peer-1');
      expect(readdirSync(join(slot, 'data'))).toHaveLength(2);
      expect(statSync(join(slot, '1.1', 'agent.json')).mode & 0o777).toBe(0o600);
      await launcher.forget(clusterUid);
      expect(existsSync(join(directory, clusterUid))).toBe(false);
    } finally {
      await world.close();
    }
  });

  it('empties the slot’s disk only for a launch with emptyDisk', async () => {
    const world = await createWorld();
    const { launcher, directory } = world;
    try {
      const data = () => readdirSync(join(directory, clusterUid, 'peer-1', 'data'));
      for (const [generation, emptyDisk, files] of [
        [1, false, 1],
        [2, true, 1],
        [3, false, 2],
      ] as const) {
        const machine = machineRef(world.compute, { ...name, generation });
        const request = { machine, config: { ...config, generation }, rules: rulesOf({}), emptyDisk };
        await launcher.launch(request);
        await world.until(() => data().length === files);
        // Repeat the launch, as a caller does after a lost response.
        await launcher.launch(request);
        expect(data()).toHaveLength(files);
        await launcher.stop(machine, { graceMs: 5_000 });
      }
    } finally {
      await world.close();
    }
  });

  it('rejects if the agent exits before it claims its token, and allows a retry', async () => {
    const world = await createWorld();
    try {
      const machine = machineRef(world.compute, name);
      // An agent claims its launch token by creating machine.json. An upload rate of 2 tells the fake agent
      // to exit before it does so.
      const request = { machine, config: { ...config, uploadBytesPerSecond: 2 }, rules: rulesOf({}) };
      await expect(world.launcher.launch(request)).rejects.toMatchObject({ code: 'not-launched' });
      await expect(world.launcher.launch(request)).rejects.toMatchObject({ code: 'not-launched' });
      await world.launcher.launch({ ...request, config });
      expect(await world.launcher.list()).toHaveLength(1);
    } finally {
      await world.close();
    }
  });

  it('keeps the first process when a second one starts for the same token', async () => {
    const world = await createWorld();
    try {
      const machine = machineRef(world.compute, name);
      await world.launcher.launch({ machine, config, rules: rulesOf({}) });
      const [first] = await world.launcher.list();
      const directory = join(world.directory, clusterUid, 'peer-1', '1.1');
      const late = spawn(process.execPath, [agentProgram], {
        env: { SKEP_CONFIG: join(directory, 'agent.json') },
      });
      const [code] = await once(late, 'exit');
      expect(code).toBe(17);
      expect(await world.launcher.list()).toEqual([first]);
    } finally {
      await world.close();
    }
  });

  it('stops a paused machine without SIGKILL', async () => {
    const world = await createWorld();
    try {
      const machine = machineRef(world.compute, name);
      await world.launcher.launch({ machine, config, rules: rulesOf({}) });
      await world.launcher.pause!(machine);
      await world.until(async () => !(await world.isRunning(machine)));
      const exits: string[] = [];
      world.launcher.watch(({ evidence }) => exits.push(evidence));
      await world.launcher.stop(machine, { graceMs: 20_000 });
      expect(exits).toEqual([expect.not.stringContaining('SIGKILL')]);
    } finally {
      await world.close();
    }
  });

  it('ignores an unrelated process that has the machine’s pid', async () => {
    const world = await createWorld();
    try {
      const machine = machineRef(world.compute, name);
      await world.launcher.stop(machine, { graceMs: 0 });
      const claim = join(world.directory, clusterUid, 'peer-1', '1.1', 'machine.json');
      writeFileSync(claim, JSON.stringify({ pid: process.pid, startTime: '1' }));
      expect(await world.launcher.list()).toEqual([]);
      await world.launcher.kill(machine);
      await world.launcher.stop(machine, { graceMs: 0 });
    } finally {
      await world.close();
    }
  });

  it('treats a partly written claim from a dead process as a cancelled launch', async () => {
    const world = await createWorld();
    try {
      const machine = machineRef(world.compute, name);
      await world.launcher.stop(machine, { graceMs: 0 });
      writeFileSync(join(world.directory, clusterUid, 'peer-1', '1.1', 'machine.json'), '{"pid":');
      await expect(world.launcher.launch({ machine, config, rules: rulesOf({}) })).rejects.toMatchObject({
        code: 'called-off',
      });
      await world.launcher.stop(machine, { graceMs: 0 });
    } finally {
      await world.close();
    }
  });

  it('rotates a log that is too large', () => {
    const directory = mkdtempSync(join(tmpdir(), 'skep-log-'));
    try {
      const path = join(directory, 'agent.log');
      writeFileSync(path, 'short');
      rotateLog(path);
      expect(readFileSync(path, 'utf8')).toBe('short');
      writeFileSync(path, new Uint8Array(17 * 1024 * 1024));
      rotateLog(path);
      expect([statSync(path).size, statSync(`${path}.1`).size]).toEqual([0, 17 * 1024 * 1024]);
      rotateLog(join(directory, 'none'));
    } finally {
      rmSync(directory, { recursive: true });
    }
  });
});
