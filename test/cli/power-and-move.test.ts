/** Power cuts, full disks, new addresses and `user`, seen from inside the nodes. All but new addresses need root. */
import { globSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';

const directory = mkdtempSync(join(tmpdir(), 'skep-power-'));
afterAll(() => rmSync(directory, { recursive: true }));
const at = (name: string) => join(directory, name);
const PATIENCE = { timeout: 30_000, interval: 500 };
// The runs mostly wait, so they overlap.
vi.setConfig({ maxConcurrency: 3 });

/** An echo server, which also prints the address of each client. */
const server = `import socketserver
class Echo(socketserver.StreamRequestHandler):
    def handle(self):
        print('client at', self.client_address[0])
        for line in self.rfile: self.wfile.write(line)
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(('', 7000), Echo).serve_forever()`;

/** Keeps asking server-1 over one connection, and resolves its name again after a failure. */
const caller = `import socket, time
while True:
    try:
        with socket.create_connection(('server-1', 7000), timeout=2) as link:
            print('connected to', link.getpeername()[0])
            while link.sendall(b'hello\\n') or link.recv(99): time.sleep(0.1)
    except OSError as error: print('broken:', type(error).__name__)
    time.sleep(0.1)`;

/** Holds a connection without sending anything. */
const waiter = `import socket, time
link = socket.create_connection(('server-1', 7000))
print('waiting')
link.recv(1)
print('closed')
time.sleep(999)`;

const python = (source: string, ready: object) => ({
  command: ['/usr/bin/python3', '-c', source],
  ready,
  minReady: '1s',
});

async function skep(...args: string[]) {
  const { code, stdout, stderr } = await runCli(args, at('state'));
  return { code, stdout, said: stdout + stderr };
}

async function succeed(...args: string[]): Promise<string> {
  const { code, stdout, said } = await skep(...args);
  expect(code, said).toBe(0);
  return stdout.trim();
}

function file(fields: object): string {
  const path = join(mkdtempSync(at('project-')), 'lab.yaml');
  writeFileSync(path, JSON.stringify({ name: 'lab', ...fields }));
  return path;
}

function run(scenario: object) {
  const path = file(scenario);
  return skep('run', path, '--out', join(path, '../runs'));
}

async function up(cluster: object): Promise<void> {
  onTestFinished(async () => void (await skep('down', '--delete-disks', '--yes')));
  await succeed('up', file({ for: '1s', cluster: { reportInterval: '200ms', ...cluster } }));
}

const inject = (fault: object) => succeed('fault', JSON.stringify(fault));
const inNode = (node: string, script: string) => succeed('exec', node, 'sh', '-c', script);
const nodeOf = async (name: string) =>
  JSON.parse(await succeed('nodes', '--json')).find(({ slot }: { slot: string }) => slot === name);
const expectLog = (node: string, text: string | RegExp) =>
  expect.poll(() => succeed('logs', node), PATIENCE).toMatch(text);
const tryConnection = (host: string) =>
  `/usr/bin/python3 -c "import socket; socket.create_connection(('${host}', 7000), timeout=1)" 2>&1 | tail -n 1`;

describe('a power cut', { tags: ['needs-root'], timeout: 180_000 }, () => {
  const loopDevices = () =>
    globSync('/sys/devices/virtual/block/loop*/loop/backing_file').filter((path) =>
      /server-1(-\w+\/data)?\/disk\.img/.test(readFileSync(path, 'utf8')),
    );

  it('loses only unsynced writes, tells no peer, and leaves no loop device', async () => {
    const groups = {
      server: { ...python(server, { tcp: 7000 }), user: 'nobody' },
      waiter: { ...python(waiter, { log: 'waiting' }), after: ['server'] },
    };
    await up({ powerCuts: true, groups });
    expect(loopDevices()).toHaveLength(1);
    expect(await inNode('server-1', 'id -un; stat -c %U $SKEP_DATA; ls -A $SKEP_DATA')).toBe(
      'nobody\nnobody',
    );
    await inNode('server-1', 'cd $SKEP_DATA; echo kept >synced; sync synced .; echo lost >unsynced');
    const temporary = '/tmp/on-disk /dev/shm/in-memory /run/lock/in-memory';
    await inNode('server-1', `touch ${temporary}`);
    await inject({ kind: 'crash', nodes: 'server-1', power: true });
    await expectLog('server-1', 'power-cut');
    expect(await inNode('waiter-1', tryConnection('server-1'))).toContain('timed out');
    await inject({ kind: 'restart', nodes: 'server-1', disk: 'keep' });
    await expect.poll(() => inNode('waiter-1', tryConnection('server-1')), PATIENCE).toBe('');
    expect(await inNode('server-1', 'cat $SKEP_DATA/*')).toBe('kept');
    expect(await inNode('server-1', `ls -d /run/lock ${temporary} 2>/dev/null; true`)).toBe(
      '/run/lock\n/tmp/on-disk',
    );
    expect(await succeed('logs', 'waiter-1')).not.toContain('closed');
    await succeed('down', '--delete-disks', '--yes');
    await expect.poll(loopDevices, PATIENCE).toEqual([]);
  });

  it('leaves no loop device when the control API and the agent are killed', async () => {
    await up({ powerCuts: true, groups: { server: python(server, { tcp: 7000 }) } });
    expect(loopDevices()).toHaveLength(1);
    const api = JSON.parse(readFileSync(at('state/control-api.json'), 'utf8'));
    for (const pid of [api.pid, (await nodeOf('server-1')).machine]) process.kill(Number(pid), 'SIGKILL');
    await expect.poll(loopDevices, PATIENCE).toEqual([]);
  });

  const runWith = (store: object, fields: object = {}) => {
    const timeline = [{ at: '2s', fault: { kind: 'restart', nodes: 'store', disk: 'keep', power: true } }];
    return run({ cluster: { groups: { store } }, timeline, ...fields });
  };

  it.concurrent('does not blame the program for a script that it has killed', async () => {
    const timeline = [
      { at: '0s', script: 'sleep 20 >$SKEP_DATA/log' },
      { at: '2s', fault: { kind: 'crash', nodes: 'store', power: true, for: '1s' } },
    ];
    const result = await runWith({ command: 'sleep 999' }, { timeline, recovery: '1s' });
    expect(result).toMatchObject({ code: 9, said: expect.stringContaining('The power cut has also killed') });
  });

  it.concurrent('is inconclusive for a program that keeps its data elsewhere', async () => {
    const result = await runWith({ command: 'sleep 999' }, { recovery: '1s' });
    expect(result).toMatchObject({
      code: 9,
      said: expect.stringContaining('SKEP_DATA was empty on store-1'),
    });
  });
});

describe('a full disk', { tags: ['needs-root'], timeout: 180_000 }, () => {
  const full = { kind: 'disk', full: true, nodes: 'store-1' };

  it('stops the writes of one Redis for its time, also across a power cut, and takes no room', async () => {
    const command = 'exec redis-server --dir $SKEP_DATA';
    await up({ powerCuts: true, groups: { store: { count: 2, command, ready: { tcp: 6379 } } } });
    const save = (node: string) => inNode(node, 'redis-cli save 2>&1 || true');
    expect(await save('store-1')).toBe('OK');
    const { id } = JSON.parse(await succeed('fault', JSON.stringify({ ...full, for: '2m' }), '--json'));
    await expect.poll(() => save('store-1'), PATIENCE).toBe('ERR');
    await expectLog('store-1', 'No space left on device');
    expect(await save('store-2')).toBe('OK');
    const [image] = globSync(at('state/**/*-store-1-*/data/disk.img'));
    expect(statSync(image!).blocks * 512).toBeLessThan(50e6);

    await inject({ kind: 'restart', nodes: 'store-1', disk: 'keep', power: true });
    await expectLog('store-1', 'power-cut');
    await expect.poll(() => save('store-1'), PATIENCE).toBe('ERR');
    await succeed('fault', 'cancel', id);
    await expect.poll(() => save('store-1'), PATIENCE).toBe('OK');
  });

  it('grows with the file, keeps its data, and shows how full it is', async () => {
    onTestFinished(async () => void (await skep('down', '--delete-disks', '--yes')));
    const path = file({
      powerCuts: true,
      groups: { store: { disk: '10GiB', minReady: '1s', command: 'exec sleep 1d' } },
    });
    await succeed('up', path);
    await inNode('store-1', 'echo kept >$SKEP_DATA/file');
    writeFileSync(path, readFileSync(path, 'utf8').replace('10GiB', '40GiB'));
    await succeed('up', path);
    expect(await inNode('store-1', 'cat $SKEP_DATA/file')).toBe('kept');
    await succeed('fault', JSON.stringify({ ...full, for: '2m' }));
    await expect.poll(() => succeed('nodes'), PATIENCE).toMatch(/100% of 39\.\d GiB/);
  });

  it('is inconclusive for a program that keeps its data elsewhere', async () => {
    const timeline = [{ at: '1s', fault: { ...full, for: '2s' } }];
    const result = await run({
      cluster: { groups: { store: { command: 'sleep 999' } } },
      timeline,
      recovery: '2s',
    });
    expect(result).toMatchObject({
      code: 9,
      said: expect.stringContaining('SKEP_DATA was empty on store-1'),
    });
  });
});

describe('a move', { timeout: 180_000 }, () => {
  const upPair = () =>
    up({
      groups: {
        server: python(server, { tcp: 7000 }),
        caller: { ...python(caller, { log: 'connected' }), after: ['server'] },
      },
    });

  it('breaks a connection, and a program that resolves the name again reconnects', async () => {
    await upPair();
    const oldAddress = await inNode('server-1', 'echo $SKEP_ADDRESS');
    await inject({ kind: 'move', nodes: 'server-1' });
    await expectLog('caller-1', /broken: TimeoutError.*connected to 10\.78\.1\.1/s);
    expect(await inNode('server-1', 'echo $SKEP_ADDRESS $SKEP_INCARNATION')).toBe('10.78.1.1 1');
    expect(await inNode('caller-1', 'cat $SKEP_NODES')).toContain('10.78.1.1');
    expect(await inNode('caller-1', tryConnection(oldAddress))).toContain('timed out');

    await inject({ kind: 'partition', nodes: 'server-1', for: '10m' });
    await inject({ kind: 'move', nodes: ['server-1', 'caller-1'] });
    await expect
      .poll(() => inNode('caller-1', 'getent hosts server-1'), PATIENCE)
      .toMatch(/^10\.78\.1\.[23] /);
    await expectLog('server-1', /node-moved.*node-moved/s);
    expect(await inNode('caller-1', tryConnection('server-1'))).toContain('timed out');
  });

  it('lets a crashed program return at another address, and keeps counting its traffic', async () => {
    await upPair();
    await inject({ kind: 'crash', nodes: 'server-1' });
    await inject({ kind: 'move', nodes: 'server-1' });
    await expectLog('server-1', 'node-moved');
    await inject({ kind: 'restart', nodes: 'server-1', disk: 'keep' });
    await expectLog('caller-1', 'connected to 10.78.1.1');
    expect(await inNode('server-1', 'echo $SKEP_ADDRESS $SKEP_INCARNATION')).toBe('10.78.1.1 2');
    const received = async () => (await nodeOf('caller-1')).traffic.receivedBytes;
    const before = await received();
    await expect.poll(received, PATIENCE).toBeGreaterThan(before + 1_000);
  });

  it('changes only the public address behind a NAT', async () => {
    const client = { ...python(caller, { log: 'connected' }), after: ['server'] };
    const groups = { cone: { ...client, nat: 'full-cone' }, symmetric: { ...client, nat: 'symmetric' } };
    await up({ groups: { server: python(server, { tcp: 7000 }), ...groups } });
    for (const [index, node] of ['cone-1', 'symmetric-1'].entries()) {
      const before = await inNode(node, 'echo $SKEP_ADDRESS');
      await inject({ kind: 'move', nodes: node });
      await expectLog('server-1', `client at 10.78.1.${index + 1}`);
      await expectLog(node, /broken.*connected/s);
      expect(await inNode(node, 'echo $SKEP_ADDRESS')).toBe(before);
    }
  });
});
