/** The compliance suite that every launcher must pass. A `LauncherWorld` adapts it to one launcher. */

import type { Role } from '@skep/contract';
import { OTHERS, rulesOf } from '@skep/contract';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { isKept } from '../decisions/nodes/addresses.ts';
import {
  type Launcher,
  type LaunchRequest,
  type MachineExit,
  type MachineRef,
  machineRef,
  type SlotPlace,
  slotPorts,
} from './launcher.ts';

export type Behaviour = 'runs' | 'ignores-stop' | 'exits';

export interface LauncherWorld {
  readonly launcher: Launcher;
  readonly compute: Parameters<typeof machineRef>[0];
  /**
   * Simulates a control API restart: returns a new launcher for the same machines. Do not use the old one
   * again.
   */
  restart(): Launcher;
  /** Returns a launch request whose machine will have this behaviour. */
  behaving(request: LaunchRequest, behaviour: Behaviour): LaunchRequest;
  /** Whether the machine is alive and not paused. */
  isRunning(machine: MachineRef): boolean | Promise<boolean>;
  /** Waits until the condition holds. */
  until(condition: () => boolean | Promise<boolean>): Promise<void>;
  /**
   * Whether each slot can have its own IP address. Some systems have only one loopback address. @default true
   */
  readonly ownHosts?: boolean;
  /** Whether the machines run any code. Those that do not cannot be paused. @default true */
  readonly boots?: boolean;
  /** Runs a test body while advancing simulated time. By default, the body is called directly. */
  readonly run?: (body: () => Promise<void>) => Promise<void>;
  close(): Promise<void>;
}

export const clusterUid = 'c'.repeat(32);

export function describeLauncher(name: string, make: () => Promise<LauncherWorld>): void {
  describe(`${name} complies with Launcher`, () => {
    let world: LauncherWorld;
    let launcher: Launcher;
    let exits: MachineExit[];
    beforeEach(async () => {
      world = await make();
      launcher = world.launcher;
      exits = [];
      launcher.watch((exit) => exits.push(exit));
    });
    afterEach(() => world.close());

    const test = (name: string, body: () => Promise<void>) =>
      it(name, () => (world.run === undefined ? body() : world.run(body)));
    const ref = (attempt = 1): MachineRef =>
      machineRef(world.compute, { clusterUid, slot: 'peer-1', generation: 1, attempt });
    const allocate = async (
      role: Role,
      count: number,
      taken: readonly SlotPlace[] = [],
      ownHosts = false,
    ) => {
      const slots = Array.from({ length: count }, () => ({ role, group: role === 'peer' ? OTHERS : role }));
      const places = await launcher.allocate?.(count, taken.filter(isKept), { clusterUid, slots, ownHosts });
      return places ?? slots.map((): SlotPlace => slotPorts);
    };
    async function request(machine = ref(), behaviour: Behaviour = 'runs'): Promise<LaunchRequest> {
      const [addresses] = await allocate('peer', 1);
      const { slot, generation, attempt } = machine;
      const config: LaunchRequest['config'] = {
        apiUrl: 'http://127.0.0.1:1',
        cluster: 'bees',
        clusterUid,
        slot,
        role: 'peer',
        group: OTHERS,
        generation,
        attempt,
        joinSecret: 'a'.repeat(64),
        listen: addresses!.listen,
        healthPort: addresses!.healthPort,
        reportIntervalMs: 1_000,
        graceMs: 6_000,
        orphanMs: 60_000,
        uploadBytesPerSecond: 0,
        downloadBytesPerSecond: 0,
      };
      return world.behaving({ machine, config, rules: rulesOf({}) }, behaviour);
    }
    const names = async (from = launcher) => (await from.list(clusterUid)).map((machine) => machine.name);

    test('allocates distinct addresses that are not taken', async () => {
      if (launcher.allocate === undefined) return;
      const first = await allocate('bootstrap', 5);
      const all = [...first, ...(await allocate('bootstrap', 5, first))];
      const texts = all.flatMap(({ listen, ringPort, healthPort }) =>
        [listen.port, ringPort, healthPort].map((port) => `${listen.host} ${port}`),
      );
      expect(new Set(texts).size).toBe(30);
    });

    test('returns the same own address from every launch of a token, if the slot keeps none', async () => {
      const [one, other] = [await request(), await request(ref(2))];
      if (one.config.listen.host !== undefined) return;
      const [{ host }, second] = await Promise.all([launcher.launch(one), launcher.launch(other)]);
      for (const each of [host, second.host]) expect(each).toMatch(/^\d+(\.\d+){3}$/);
      expect(second.host).not.toBe(host);
      expect((await launcher.launch(one)).host).toBe(host);
      expect((await world.restart().launch(one)).host).toBe(host);
    });

    test('creates one machine per token, across repeated launches and restarts', async () => {
      const launch = await request();
      const [first, second] = await Promise.all([launcher.launch(launch), launcher.launch(launch)]);
      expect(second.name).toBe(first.name);
      expect((await launcher.launch(launch)).name).toBe(first.name);
      const next = world.restart();
      expect((await next.launch(launch)).name).toBe(first.name);
      expect(await names(next)).toEqual([first.name]);
      await next.stop(launch.machine, { graceMs: 5_000 });
      expect(await names(next)).toEqual([]);
    });

    test('stops a machine and reports its exit', async () => {
      const launch = await request();
      await launcher.launch(launch);
      await launcher.stop(launch.machine, { graceMs: 5_000 });
      expect(await launcher.list()).toEqual([]);
      await world.until(() => exits.length > 0);
      expect(exits.map(({ machine }) => machine)).toEqual([launch.machine]);
      await launcher.stop(launch.machine, { graceMs: 5_000 });
    });

    test('kills a machine that ignores the stop request', async () => {
      const launch = await request(ref(), 'ignores-stop');
      await launcher.launch(launch);
      await launcher.stop(launch.machine, { graceMs: 50 });
      expect(await launcher.list()).toEqual([]);
    });

    test('never launches a token that was stopped first, even after a restart', async () => {
      const launch = await request();
      await launcher.stop(launch.machine, { graceMs: 0 });
      await launcher.stop(launch.machine, { graceMs: 0 });
      await expect(launcher.launch(launch)).rejects.toMatchObject({ code: 'called-off' });
      await expect(world.restart().launch(launch)).rejects.toMatchObject({ code: 'called-off' });
    });

    test('reports a machine that is killed or exits, and does not relaunch it', async () => {
      const killed = await request();
      const { name } = await launcher.launch(killed);
      await launcher.kill(killed.machine);
      await world.until(() => exits.length > 0);
      expect(exits[0]).toEqual({ machine: killed.machine, evidence: expect.stringMatching(/./) });
      expect(await names()).toEqual([]);
      // A repeated launch reports the exit again, in case the caller missed it.
      expect((await launcher.launch(killed)).name).toBe(name);
      await world.until(() => exits.length > 1);
      expect(await names()).toEqual([]);
      await launcher.launch(await request(ref(2), 'exits'));
      await world.until(() => exits.length > 2);
      expect(exits[2]?.machine.attempt).toBe(2);
    });

    test('allocates a separate IP address for each slot on request', async () => {
      if (launcher.allocate === undefined || world.ownHosts === false) return;
      const first = await allocate('bootstrap', 3, [], true);
      const all = [...first, ...(await allocate('bootstrap', 3, first, true))];
      expect(new Set(all.map(({ listen }) => listen.host)).size).toBe(6);
    });

    test('keeps a paused machine alive, and can resume and stop it after a restart', async () => {
      if (launcher.pause === undefined || world.boots === false) return;
      const launch = await request();
      await launcher.pause(launch.machine);
      const { name } = await launcher.launch(launch);
      await world.until(() => world.isRunning(launch.machine));
      await launcher.pause(launch.machine);
      await launcher.pause(launch.machine);
      await world.until(async () => !(await world.isRunning(launch.machine)));
      expect(await names()).toEqual([name]);
      const next = world.restart();
      await next.resume!(launch.machine);
      await world.until(() => world.isRunning(launch.machine));
      await next.pause!(launch.machine);
      await next.stop(launch.machine, { graceMs: 50 });
      expect(await names(next)).toEqual([]);
      await next.resume!(launch.machine);
    });

    test('reports exits of machines that were launched before a restart', async () => {
      const launch = await request();
      await launcher.launch(launch);
      const next = world.restart();
      const reported: MachineExit[] = [];
      next.watch((exit) => reported.push(exit));
      expect(await next.list()).toHaveLength(1);
      await next.kill(launch.machine);
      await world.until(() => reported.length > 0);
      expect(reported[0]?.machine).toEqual(launch.machine);
    });

    test('tolerates unknown machines and clusters', async () => {
      await launcher.kill(ref());
      expect(await launcher.logs(ref(), 100)).toBe('');
      await launcher.forget(clusterUid);
      expect(await launcher.list('none')).toEqual([]);
    });
  });
}
