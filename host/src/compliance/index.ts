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
import type { HostWorld, Machine, WorldTest } from './world.ts';

export type { HostWorld, Machine, WorldTest } from './world.ts';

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
