/** One scenario with a reset, faults on ports and a custom fault. The tests of each runner with programs run it. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Finished } from 'skep/testing';
import { expect, onTestFinished } from 'vitest';

const python = (source: string) => ({ command: ['python3', '-uc', source] });

/**
 * Holds one idle connection to the other node, and counts the resets at both ends. It also says whether the other node
 * answers at each port, over TCP and over UDP.
 */
const program = python(`import json, os, socket, threading, time
other = os.environ['SKEP_NEIGHBOURS']
seen = {'resets': 0, 'connects': 0}
def spawn(work, *args): threading.Thread(target=work, args=args, daemon=True).start()
def idle(link):
    try: link.recv(1)
    except OSError: seen['resets'] += 1
def serve(port):
    server = socket.create_server(('', port))
    while True:
        link = server.accept()[0]
        spawn(idle, link) if port == 7002 else link.close()
def echo(port):
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind(('', port))
    while True: udp.sendto(*udp.recvfrom(9))
def hold():
    while True:
        try: link = socket.create_connection((other, 7002))
        except OSError: time.sleep(0.1); continue
        seen['connects'] += 1
        idle(link)
def probe(name, kind, port):
    while True:
        with socket.socket(type=kind) as link:
            try:
                link.settimeout(1); link.connect((other, port))
                if kind == socket.SOCK_DGRAM: link.send(b'x'); link.recv(9)
                seen[name] = 1
            except OSError: seen[name] = 0
        time.sleep(0.2)
for port in (7000, 7001, 7002): spawn(serve, port); spawn(echo, port)
for port in (7000, 7001): spawn(probe, f'tcp{port}', socket.SOCK_STREAM, port); spawn(probe, f'udp{port}', socket.SOCK_DGRAM, port)
spawn(hold)
while True:
    time.sleep(0.2)
    if os.path.exists(os.environ['SKEP_DATA'] + '/armed'): os.remove(os.environ['SKEP_DATA'] + '/armed'); os._exit(2)
    print(json.dumps({'metrics': {**seen, 'hasLink': min(1, seen['connects'])}}))`);

/** `run` calls `skep` with these arguments, and adds the options of its runner. */
export async function expectFaultsToReachPrograms(run: (args: string[]) => Promise<Finished>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'skep-faults-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const during = (from: string, until: string, values: Record<string, number>) =>
    Object.entries(values).map(([name, value]) => ({
      metric: `app.${name}`,
      atLeast: value,
      atMost: value,
      from,
      until,
      holds: 'always',
    }));
  const failpoint = { start: 'touch $SKEP_DATA/armed', end: 'touch $SKEP_DATA/ended', exits: true };
  const scenario = {
    name: 'faults',
    cluster: {
      reportInterval: '250ms',
      groups: { app: { ...program, count: 2, ready: { log: '"hasLink": 1' } } },
    },
    timeline: [
      { at: '1s', fault: { kind: 'partition', nodes: 'app-1', ports: [7001], for: '8s' } },
      { at: '10s', fault: { kind: 'degrade', nodes: 'app-1', ports: [7000], delay: '2s', for: '8s' } },
      { at: '22s', fault: { kind: 'reset', nodes: 'app-1' } },
      { at: '29s', fault: { kind: 'custom', name: 'failpoint', nodes: 'app-2', for: '2s', ...failpoint } },
      {
        at: 'end',
        script: { nodes: 'app-2', command: 'test -e $SKEP_DATA/ended && test $SKEP_INCARNATION = 2' },
      },
    ],
    recovery: '2s',
    expect: {
      metrics: [
        ...during('5s', '8s', { tcp7000: 1, udp7000: 1, tcp7001: 0, udp7001: 0 }),
        ...during('14s', '17s', { tcp7000: 0, udp7000: 0, tcp7001: 1, udp7001: 1, resets: 0 }),
        // Each node has lost the connection that it opened and the one that it accepted, and has opened a new one.
        ...during('26s', '28s', { resets: 2, connects: 2 }),
      ],
    },
  };
  writeFileSync(join(folder, 'scenario.yaml'), JSON.stringify(scenario));
  const { code, stdout, stderr } = await run([
    'run',
    join(folder, 'scenario.yaml'),
    '--out',
    join(folder, 'runs'),
  ]);
  expect(code, stdout + stderr).toBe(0);
}
