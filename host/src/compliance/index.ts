/**
 * The compliance suite: tests of the guarantees in `host.ts`, which every Host must pass.
 *
 * The tests use only the Host interface, so they run both on real sockets and in virtual time.
 */
import { describe, expect, test } from 'vitest';
import type { Host } from '../host.ts';
import { type Transport, withTransport } from '../transport.ts';
import { describeClock } from './clock.ts';
import { describeDatabases } from './databases.ts';
import { describeFiles } from './files.ts';
import { describeHttp } from './http.ts';
import { describeNetwork } from './network.ts';
import { describeDataPath, describePayload } from './payload.ts';
import { cipherTransport, pipeTransports } from './transports.ts';

/** A Host with its IP address and an empty scratch directory. */
export interface Machine {
  readonly host: Host;
  readonly address: string;
  readonly scratch: string;
}

/** Two or more machines on a network without packet loss. */
export interface HostWorld {
  readonly machines: readonly [Machine, Machine, ...Machine[]];
  /** Errors passed to `onUncaught`, oldest first. A test must remove the errors that it expects. */
  readonly uncaught: unknown[];
  /** Runs `body` and returns its result. A simulated world advances its clock meanwhile. */
  run<T>(body: () => Promise<T>): Promise<T>;
  /** Stops the machines and deletes their files. */
  close(): Promise<void>;
}

/** Declares a test that runs in a new world and fails on uncaught errors. */
export type WorldTest = (title: string, body: (world: HostWorld) => Promise<void>, tags?: string[]) => void;

/** Declares the suite. Calls `makeWorld` once per test. */
export function describeHost(name: string, makeWorld: () => Promise<HostWorld>): void {
  const worldTest: WorldTest = (title, body, tags = []) => {
    test(title, { tags }, async () => {
      const world = await makeWorld();
      try {
        await world.run(() => body(world));
        expect(world.uncaught).toEqual([]);
      } finally {
        await world.close();
      }
    });
  };
  const testOver = (transportOf: (host: Host) => Transport): WorldTest => {
    const adapt = (machine: Machine) => ({
      ...machine,
      host: withTransport(machine.host, transportOf(machine.host)),
    });
    return (title, body, tags) =>
      worldTest(
        title,
        (world) => body({ ...world, machines: [adapt(world.machines[0]), adapt(world.machines[1])] }),
        tags,
      );
  };
  describe(`${name} complies with the Host interface`, () => {
    describeClock(worldTest);
    describeNetwork(worldTest);
    describeHttp(worldTest);
    describeFiles(worldTest);
    describeDatabases(worldTest);
    describePayload(worldTest);
    describeDataPath('TCP', worldTest);
    describeDataPath('an encrypted stream', testOver(cipherTransport));
    describeDataPath('a stream that is not TCP', testOver(pipeTransports()));
  });
}
