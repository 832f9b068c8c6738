/** Nodes on processes as machines on a local network. Needs root, tshark and a C compiler. */
import { execFileSync } from 'node:child_process';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RunSample } from '@skep/contract';
import { describe, expect, it, vi } from 'vitest';
import { asOrdinaryUser } from './ordinary-user.ts';
import { describeMachine, machineBench } from './program-machine.ts';

const withoutRoot = { start: asOrdinaryUser() };
describeMachine('processes, as root', {});
describeMachine('processes, without root', withoutRoot);

async function expectPass(run: {
  finished: Promise<{ code: number | null; stdout: string; stderr: string }>;
}) {
  const { code, stdout, stderr } = await run.finished;
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

describe('a node on processes', { timeout: 120_000 }, () => {
  it('hears multicast and broadcast like any packet, but not across a NAT', async () => {
    const { folder, startRun, pathOf } = machineBench(withoutRoot);
    copyFileSync(join(import.meta.dirname, 'lan.py'), join(folder, 'lan.py'));
    const program = { files: ['lan.py'], command: ['/usr/bin/python3', 'lan.py'] };
    const groups = { app: { ...program, count: 3 }, home: { ...program, nat: 'full-cone' } };
    const timeline = [{ at: '5s', fault: { kind: 'partition', nodes: 'app-3', for: '8s' } }];
    // Incoming packets take another way through a node that has a download limit.
    const network = { latency: '30ms', links: { bySlot: { 'app-2': { down: '10 Mbit/s' } } } };
    await expectPass(startRun({ name: 'lan', cluster: { groups }, network, timeline }));

    const lines = readFileSync(pathOf('lan', 'samples.ndjson'), 'utf8').trim().split('\n');
    const samples = lines.map((line): RunSample => JSON.parse(line));
    const at = (slot: string, ms: number) =>
      samples.findLast((each) => each.slot === slot && each.atMs < ms)!.metrics;
    const hears = (names: string) => ({ multicast: names, broadcast: names, subnet: names });
    for (const slot of ['app-1', 'app-2']) {
      expect(at(slot, 5_000)).toMatchObject(hears('app-1 app-2 app-3'));
      expect(at(slot, 5_000)!.fastestMs).toBeGreaterThanOrEqual(30);
      expect(at(slot, 12_000)).toMatchObject(hears('app-1 app-2'));
    }
    expect(at('app-3', 12_000)).toMatchObject(hears('app-3'));
    for (const way of ['multicast', 'broadcast', 'subnet'])
      expect(at('home-1', 5_000)![way]).not.toContain('app');
  });

  it('counts its multicast and broadcast as sent, but not as received, also after a move', async () => {
    const { startRun, recordOf } = machineBench();
    // Each packet has 1,000 bytes with its headers. Every machine is in the multicast group 224.0.0.1.
    const announce = `import socket, subprocess, time
link = socket.socket(type=socket.SOCK_DGRAM)
link.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
def announce(subnet):
    for host in ['224.0.0.1', '255.255.255.255', subnet]: link.sendto(bytes(972), (host, 9))
announce('10.77.255.255')
print('announced')
while '10.77.' in subprocess.getoutput('hostname -I'): time.sleep(0.1)
announce('10.78.255.255')
time.sleep(3)`;
    const groups = { app: { command: ['/usr/bin/python3', '-c', announce], ready: { log: 'announced' } } };
    const timeline = [{ at: '1s', fault: { kind: 'move', nodes: 'app-1' } }];
    const measure = ['app.sentBytes.sum', 'app.receivedBytes.sum'];
    await expectPass(startRun({ name: 'bytes', cluster: { groups }, timeline, measure, waitFor: ['app'] }));
    expect(recordOf('bytes').metrics).toMatchObject({
      'app.sentBytes.sum': 6_000,
      'app.receivedBytes.sum': 0,
    });
  });

  it('saves a capture with the latency, and without the packets that a fault dropped', async () => {
    const { startRun, pathOf, recordOf } = machineBench(withoutRoot);
    const ping = (host: string) => ({
      command: `until [ -e $SKEP_START ]; do sleep 0.1; done; ping -qi 0.2 ${host}`,
    });
    const groups = { one: ping('two-1'), two: ping('one-1'), other: { command: 'sleep 99' } };
    const timeline = [{ at: '3s', fault: { kind: 'partition', nodes: 'one', for: '4s' } }];
    const scenario = { name: 'ping', cluster: { groups }, network: { latency: '40ms' }, timeline, for: '7s' };
    await expectPass(startRun(scenario, '--capture', 'one-1,two'));
    expect(recordOf('ping').captures).toEqual(['one-1', 'two-1']);

    const fields = ['ip.src', 'ip.dst', 'icmp.resptime'].flatMap((field) => ['-e', field]);
    const text = execFileSync(
      'tshark',
      ['-r', pathOf('ping', 'captures/one-1.pcap'), '-T', 'fields', ...fields],
      {
        encoding: 'utf8',
        stdio: 'pipe',
      },
    );
    const packets = text
      .trim()
      .split('\n')
      .map((line) => line.split('\t'));
    const [own, peer] = ['10.77.1.1', '10.77.1.2'];
    expect(new Set(packets.flatMap((packet) => packet.slice(0, 2)))).toEqual(new Set([own, peer]));
    const roundTrips = packets.flatMap(([from, , ms]) => (from === peer && ms ? Number(ms) : []));
    expect(roundTrips.sort((one, other) => one - other)[roundTrips.length >> 1]).toBeCloseTo(80, -1);
    // During the partition, the node's own pings are the only packets.
    expect(packets.map(([from]) => from).join()).toContain(Array(5).fill(own).join());
  });

  it('says when a capture lacks packets', async () => {
    const { startRun } = machineBench(withoutRoot);
    const flood = `import socket
link = socket.socket(type=socket.SOCK_DGRAM)
for _ in range(20_000): link.sendto(bytes(60_000), ('224.0.0.1', 9))`;
    const groups = { app: { command: ['/usr/bin/python3', '-c', flood] } };
    const said = await expectPass(
      startRun({ name: 'flood', cluster: { groups }, waitFor: ['app'] }, '--capture', 'app'),
    );
    expect(said).toContain('! The capture of app-1 lacks');
  });

  it('gives its env only to its own commands, also as another user', async () => {
    const { folder, startRun } = machineBench();
    // This library stops every program except `sh`, `printenv` and `sleep`.
    const source = `#define _GNU_SOURCE
      #include <errno.h>
      #include <string.h>
      #include <unistd.h>
      __attribute__((constructor)) static void check(void) {
        const char *name = program_invocation_short_name;
        if (strcmp(name, "sh") && strcmp(name, "printenv") && strcmp(name, "sleep")) _exit(42);
      }`;
    writeFileSync(join(folder, 'lib.c'), source);
    execFileSync('cc', ['-shared', '-fPIC', 'lib.c', '-o', 'lib.so'], { cwd: folder });
    const command = 'printenv LD_PRELOAD >/dev/stdout && exec sleep 99';
    const app = { command, env: { LD_PRELOAD: join(folder, 'lib.so') }, ready: { log: 'lib.so' } };
    const groups = { app, other: { ...app, user: 'nobody' } };
    await expectPass(startRun({ name: 'preload', cluster: { groups }, for: '1s' }));
  });

  it('is chosen by name while several runs are in progress', async () => {
    const { skep, startRun } = machineBench();
    for (const name of ['first', 'second'])
      startRun({
        name,
        cluster: { groups: { app: { command: 'sleep 99', env: { RUN: name } } } },
        for: '99s',
      });
    await vi.waitFor(
      async () => {
        const { stderr } = await skep('nodes');
        const [, name = ''] =
          /--cluster NAME: run-\w+ \(first, seed 1\), (run-\w+) \(second, seed 1\)/.exec(stderr) ?? [];
        expect((await skep('exec', '-c', name, 'app-1', 'printenv', 'RUN')).stdout).toBe('second\n');
      },
      { timeout: 60_000, interval: 500 },
    );
  });

  it.each([
    [{ command: 'echo up | (sleep 99; cat)', ready: { log: 'up', within: '2s' } }, 'may wait in a buffer'],
    [{ command: 'python3 -m http.server 80', ready: { http: ':80/none', within: '5s' } }, 'the status 404'],
  ])('says why %j is not ready', async (app, advice) => {
    const { stdout } = await machineBench().startRun({
      name: 'late',
      cluster: { groups: { app } },
      for: '1s',
    }).finished;
    expect(stdout).toContain(advice);
  });
});
