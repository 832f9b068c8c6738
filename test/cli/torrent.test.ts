/** Tests the commands that need no cluster, with real processes on the loopback interface. */
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Running, runCli, shim, startCli } from 'skep/testing';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

let directory = '';
let state = '';
const running: Running[] = [];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'skep-cli-test-'));
  state = join(directory, 'state');
});

afterEach(async () => {
  for (const { child, finished } of running.splice(0)) {
    child.kill('SIGKILL');
    await finished;
  }
  rmSync(directory, { recursive: true, force: true });
});

const run = (...args: string[]) => runCli(args, state);

function start(...args: string[]): Running {
  const started = startCli(args, state);
  running.push(started);
  return started;
}

const local = ['--host', '127.0.0.1', '--no-dht', '--no-lsd'];

function makeContent(name: string, length: number): string {
  const path = join(directory, name);
  // Pseudo-random bytes, identical in every run.
  const bytes = new Uint8Array(length);
  for (let i = 0, x = 1; i < length; i++) {
    x = (Math.imul(x, 1_664_525) + 1_013_904_223) >>> 0;
    bytes[i] = x >>> 24;
  }
  writeFileSync(path, bytes);
  return path;
}

/** Expects the exit status, a message without a stack trace on stderr, and a JSON error on stdout. */
async function expectFailure(args: readonly string[], code: number, message: RegExp): Promise<void> {
  const { code: ended, stdout, stderr } = await runCli([...args, '--json'], state);
  expect({ code: ended, stderr }).toEqual({ code, stderr: expect.stringMatching(message) });
  expect(stderr).not.toMatch(/\n\s+at |node:internal/);
  expect(JSON.parse(stdout)).toMatchObject({ ok: false, error: { code: expect.any(String) } });
}

describe('invalid arguments', () => {
  it.each([
    [['up', '--bogus'], /unknown option '--bogus'/],
    [['demo', '--peers', '1'], /whole number from 2/],
    [['get'], /missing required argument 'torrent'/],
    [['nosuch'], /unknown command 'nosuch'/],
    [['deploy'], /unknown command 'deploy'\n\(Did you mean `skep aws deploy`\?\)/],
    [['fault', '{kind: flood, nodes: [peer-1]}'], /Invalid fault. kind:/],
    [['fault', '{kind: pause, nodes: [peer-1]}'], /for: This field is required/],
    [['fault', '{kind: pause, nodes: leader, forMs: 5}'], /write for, and add the unit/],
    [['kill', 'all leeches'], /seeder, leech, leader/],
    [['fault', '{kind: [}'], /neither YAML nor JSON/],
    [['fault', 'cancel', 'x'], /whole number from 1/],
    [['nodes', 'redeploy'], /Either name the nodes, or use --outdated/],
    [['nodes', 'redeployments', 'cancel'], /missing required argument 'id'/],
    [['aws', 'cost', '--ttl', '5'], /--ttl .* Write a time with its unit/],
    [['aws', 'cost', '--region', 'Frankfurt'], /Use a region name such as eu-central-1/],
    [['up', '--content', '.'], /--content .* `skep share PATH`/],
    [['up', '--image', 'x'], /--image requires --runner docker/],
    [['aws', 'cost', '--control-instance-type', 'm5.large'], /no instance type m5.large.*t4g.small/],
    [['nodes', 'remove'], /missing required argument 'node'/],
  ] as const)('%s reports a usage error as text and as JSON', async (args, message) => {
    await expectFailure(args, 2, message);
  });
});

describe('torrent create and show', () => {
  it('create and show a torrent, and do not overwrite an existing file', async () => {
    const content = makeContent('data.bin', 100_000);
    const file = join(directory, 'data.torrent');
    const made = await run(
      'torrent',
      'create',
      content,
      '-o',
      file,
      '--piece-length',
      '32K',
      '--tracker',
      'http://127.0.0.1:9/a',
      '--json',
    );
    expect(made.code).toBe(0);
    const created = JSON.parse(made.stdout);
    expect(created).toMatchObject({
      file,
      name: 'data.bin',
      lengthBytes: 100_000,
      pieceLengthBytes: 32_768,
      pieces: 4,
    });
    const shown = JSON.parse((await run('torrent', 'show', file, '--json')).stdout);
    expect(shown).toMatchObject({
      kind: 'torrent',
      infoHash: created.infoHash,
      trackers: [['http://127.0.0.1:9/a']],
    });
    const pipe = '"$0" "$1" torrent show <(cat "$2") --json';
    const piped = spawnSync('bash', ['-c', pipe, process.execPath, shim, file], { encoding: 'utf8' });
    expect(JSON.parse(piped.stdout)).toEqual(shown);
    const magnet = JSON.parse((await run('torrent', 'show', created.magnet, '--json')).stdout);
    expect(magnet).toMatchObject({
      kind: 'magnet',
      infoHash: created.infoHash,
      trackers: ['http://127.0.0.1:9/a'],
    });
    const before = readFileSync(file);
    await expectFailure(['torrent', 'create', content, '-o', file], 1, /already exists\. Use --force/);
    expect(readFileSync(file).equals(before)).toBe(true);
  });

  it('a .torrent file in the shared folder is not part of the torrent', async () => {
    const folder = join(directory, 'set');
    mkdirSync(folder);
    writeFileSync(join(folder, 'a'), 'content');
    const create = async (output = folder) =>
      JSON.parse((await run('torrent', 'create', folder, '-o', output, '--force', '--json')).stdout);
    const first = await create();
    expect(first).toMatchObject({
      file: join(folder, 'set.torrent'),
      warnings: [expect.stringContaining('skep seed FOLDER --torrent set.torrent')],
    });
    expect((await create()).infoHash).toBe(first.infoHash);
    symlinkSync(folder, join(directory, 'link'));
    expect((await create(join(directory, 'link'))).infoHash).toBe(first.infoHash);
    expect(readdirSync(folder)).toEqual(['a', 'set.torrent']);
  });

  it('create --force works beside a .part file, and keeps it', async () => {
    const part = makeContent('out.part', 100);
    expect((await run('torrent', 'create', part, '-o', join(directory, 'out'), '--force')).code).toBe(0);
    expect(readFileSync(part)).toHaveLength(100);
  });

  it('create --force does not replace a pipe or a link', async () => {
    const content = makeContent('data.bin', 100);
    spawnSync('mkfifo', [join(directory, 'pipe')]);
    symlinkSync(makeContent('other', 1), join(directory, 'link'));
    for (const name of ['pipe', 'link'])
      await expectFailure(
        ['torrent', 'create', content, '-o', join(directory, name), '--force'],
        2,
        /not a regular file/,
      );
  });

  it('create --force does not replace the shared file under another path', async () => {
    const content = makeContent('data.bin', 100);
    const link = join(directory, 'link');
    symlinkSync(content, link);
    await expectFailure(['torrent', 'create', link, '-o', content, '--force'], 2, /is the file to share/);
  });

  it('show lists links, hides padding files, and warns about ignored data', async () => {
    const file = join(directory, 'odd.torrent');
    const padding = 'd4:attr1:p6:lengthi7e4:pathl4:.pad1:7ee';
    const files = `d6:lengthi5e4:pathl1:aee${padding}d4:attr1:l6:lengthi0e4:pathl1:be12:symlink pathl1:aee`;
    const info = `d5:filesl${files}e4:name3:set12:piece lengthi16384e6:pieces20:${'h'.repeat(20)}e`;
    writeFileSync(file, `d7:commenti5e4:info${info}e\n`);
    const { stdout, stderr } = await run('torrent', 'show', file);
    expect(stdout).toMatch(/files +1\n.* set\/a\nlinks +1\n +set\/b -> set\/a\n$/);
    expect(stderr).toMatch(/^skep: .*'comment'.*\nskep: .*Other data.*\n$/);
    expect(JSON.parse((await run('torrent', 'show', file, '--json')).stdout)).toMatchObject({
      files: [{ path: 'set/a', length: 5 }],
      links: [{ path: 'set/b', target: 'set/a' }],
      warnings: [expect.any(String), expect.any(String)],
    });
  });

  it('reject damaged, malicious and missing input with a one-line error', async () => {
    const content = makeContent('data.bin', 50_000);
    const file = join(directory, 'data.torrent');
    expect((await run('torrent', 'create', content, '-o', file)).code).toBe(0);
    const whole = readFileSync(file);
    const truncated = join(directory, 'truncated.torrent');
    writeFileSync(truncated, whole.subarray(0, whole.length - 20));
    const deep = join(directory, 'deep.torrent');
    writeFileSync(deep, `d4:info${'l'.repeat(1_000_000)}`);
    const empty = join(directory, 'empty.torrent');
    writeFileSync(empty, '');
    await Promise.all([
      expectFailure(['torrent', 'show', truncated], 6, /^skep: .+\n$/),
      expectFailure(['torrent', 'show', deep], 6, /^skep: .+\n$/),
      expectFailure(['torrent', 'show', empty], 6, /^skep: .+\n$/),
      expectFailure(['torrent', 'show', content], 6, /^skep: .+\n$/),
    ]);
    await Promise.all([
      expectFailure(
        ['torrent', 'show', 'magnet:?xt=urn:btih:zz'],
        6,
        /^skep: This is not a magnet link: .+\n$/,
      ),
      expectFailure(
        ['torrent', 'show', join(directory, 'none.torrent')],
        3,
        /^skep: There is no torrent file .+\n$/,
      ),
      expectFailure(
        ['torrent', 'create', join(directory, 'none')],
        3,
        /^skep: There is no file or folder .+\n$/,
      ),
    ]);
  });
});

describe('usage', () => {
  it('--help shows the usage, and only the main help lists the exit statuses', async () => {
    const commands = [['demo'], ['up'], ['kill'], ['torrent', 'create'], ['seed'], ['get']];
    const helps = await Promise.all(commands.map((command) => run(...command, '--help')));
    for (const help of helps) {
      expect(help.code).toBe(0);
      expect(help.stdout).toMatch(/Usage: skep .+/);
      expect(help.stdout).not.toContain('Exit status:');
    }
    expect((await run('--help')).stdout).toContain('Exit status:');
  });

  it.each([
    [['frobnicate'], /unknown command/],
    [['get', '.', '-o', '.'], /is a folder\. Use a \.torrent file/],
    [['seed', '.', '--upload-limit', 'fast'], /a rate such as/],
    [['get', 'x.torrent', '-o', '.', '--peer', 'here'], /HOST:PORT/],
    [['status', 'one', 'two'], /too many arguments/],
  ])('%j exits with 2', async (args, message) => {
    const { code, stderr } = await run(...args);
    expect(code).toBe(2);
    expect(stderr).toMatch(message);
  });
});

describe('an unavailable control API', () => {
  it('is reported with exit status 4', async () => {
    await expectFailure(['status'], 4, /^skep: No control API is running\. .+\n$/);
    // Find an unused port.
    const probe = createServer().listen(0, '127.0.0.1');
    await new Promise((resolve) => probe.once('listening', resolve));
    const address = probe.address();
    const port = typeof address === 'object' && address !== null ? address.port : 0;
    await new Promise((resolve) => probe.close(resolve));
    await expectFailure(
      ['nodes', '--api', `http://127.0.0.1:${port}`],
      4,
      /cannot be reached \(refused\).+\n$/,
    );
  });
});

describe('seed and get', () => {
  it('keep an existing file unless --overwrite is set', async () => {
    const content = makeContent('data.bin', 100_000);
    const torrent = join(directory, 'data.torrent');
    await run('torrent', 'create', content, '-o', torrent);
    const target = join(directory, 'target');
    mkdirSync(target);
    writeFileSync(join(target, 'data.bin'), 'mine');
    await expectFailure(['get', torrent, '-o', target, ...local], 1, /already exists.*Use --overwrite/);
    expect(readFileSync(join(target, 'data.bin'), 'utf8')).toBe('mine');
    const seeding = start('seed', content, '--torrent', torrent, '--json', ...local);
    const { listen } = JSON.parse(await seeding.line());
    const { code } = await run('get', torrent, '-o', target, '--overwrite', '--peer', listen, ...local);
    expect(code).toBe(0);
    expect(readFileSync(join(target, 'data.bin')).equals(readFileSync(content))).toBe(true);
    seeding.child.kill('SIGINT');
    expect((await seeding.finished).stderr).toContain('checking 100%');
  });

  it('warn if a file is executable in the torrent but not on disk', async () => {
    const content = makeContent('run.sh', 100);
    const torrent = join(directory, 'run.torrent');
    chmodSync(content, 0o755);
    await run('torrent', 'create', content, '-o', torrent);
    chmodSync(content, 0o644);
    const { stdout } = await run('get', torrent, '-o', join(content, '..'), '--json', ...local);
    expect(JSON.parse(stdout).warnings).toEqual([expect.stringMatching(/run.sh.*chmod \+x/)]);
  });

  it('transfer a folder by magnet link, print one JSON object each, and exit cleanly on Ctrl-C', async () => {
    const folder = join(directory, 'folder');
    mkdirSync(join(folder, 'deep'), { recursive: true });
    writeFileSync(join(folder, 'empty'), '');
    writeFileSync(join(folder, 'deep', 'a.txt'), 'a'.repeat(70_000));
    writeFileSync(join(folder, 'b.txt'), 'b'.repeat(5));
    const seed = start('seed', folder, ...local, '--json');
    const ready = JSON.parse(await seed.line());
    const target = join(directory, 'target');
    const got = await run('get', ready.magnet, '-o', target, ...local, '--timeout', '15', '--json');
    expect({ code: got.code, stderr: got.stderr }).toMatchObject({ code: 0 });
    expect(JSON.parse(got.stdout)).toMatchObject({
      infoHash: ready.infoHash,
      bytes: 70_005,
      downloadedBytesThisRun: 70_005,
      corruptBytes: 0,
      verified: true,
      trackers: [],
    });
    for (const file of ['empty', 'deep/a.txt', 'b.txt']) {
      expect(readFileSync(join(target, 'folder', file)).equals(readFileSync(join(folder, file)))).toBe(true);
    }
    expect(readdirSync(join(state, 'downloads'))).toEqual([]);
    seed.child.kill('SIGINT');
    const ended = await seed.finished;
    expect(ended.code).toBe(0);
    expect(ended.stdout.trim().split('\n')).toHaveLength(1);
  });

  it('name a peer of a magnet link that does not resolve', async () => {
    // The label is too long for DNS, so the lookup fails without a query.
    const magnet = `magnet:?xt=urn:btih:${'a'.repeat(40)}&x.pe=${'b'.repeat(70)}:1`;
    await expectFailure(
      ['get', magnet, '-o', directory, ...local, '--timeout', '1'],
      8,
      /Cannot resolve bbb/,
    );
  });

  it('find each other with only the magnet link that seed prints', async () => {
    const content = join(directory, 'photo.jpg');
    writeFileSync(content, randomBytes(300_000));
    const seed = start('seed', content);
    let magnet: string | undefined;
    while (magnet === undefined) magnet = /^magnet +(.+)$/.exec(await seed.line())?.[1];
    const target = join(directory, 'target');
    const got = await run('get', magnet, '-o', target);
    expect({ code: got.code, stderr: got.stderr }).toMatchObject({ code: 0 });
    expect(readFileSync(join(target, 'photo.jpg')).equals(readFileSync(content))).toBe(true);
  });

  it.runIf(process.platform === 'linux')('preserve unusual names, links and executable bits', async () => {
    const folder = join(directory, 'folder');
    mkdirSync(join(folder, 'sub'), { recursive: true });
    const names = ['README', 'readme', 'aux.c', 'two\nlines', 'back\\slash', 'dot.'];
    for (const name of names) writeFileSync(join(folder, name), name);
    writeFileSync(Buffer.from(`${folder}/caf\xe9`, 'latin1'), 'latin1');
    chmodSync(join(folder, 'aux.c'), 0o755);
    symlinkSync('../README', join(folder, 'sub', 'link'));
    symlinkSync('/etc', join(folder, 'outside'));
    const seed = start('seed', folder, ...local, '--json');
    const ready = JSON.parse(await seed.line());
    expect(ready.warnings).toEqual([
      expect.stringContaining('left out: folder/outside.'),
      expect.stringContaining('folder/aux.c'),
    ]);
    const target = join(directory, 'target');
    const got = await run('get', ready.magnet, '-o', target, ...local, '--timeout', '15', '--json');
    expect(JSON.parse(got.stdout)).toMatchObject({ verified: true, warnings: [] });
    const again = await run(
      'torrent',
      'create',
      join(target, 'folder'),
      '-o',
      join(directory, 'x'),
      '--json',
    );
    // An equal infohash proves that names, links, executable bits and bytes were all preserved.
    expect(JSON.parse(again.stdout).infoHash).toBe(ready.infoHash);
  });

  it.runIf(process.platform === 'linux')('preserve names that are not valid UTF-8', () => {
    const latin1 = (text: string) => Buffer.from(text, 'latin1');
    const folder = latin1(`${directory}/w\xe9`);
    mkdirSync(folder);
    const inFolder = (name: string) => Buffer.concat([folder, latin1(`/${name}`)]);
    writeFileSync(inFolder('caf\xe9'), 'wanted');
    writeFileSync(inFolder('caf\xe8'), 'other');
    writeFileSync(inFolder('caf\xef\xbf\xbd'), 'another');
    // Use a shell script, because Node cannot pass arguments that are not UTF-8.
    const script = join(directory, 'script');
    writeFileSync(
      script,
      latin1('cd w\xe9 && "$@" torrent create caf\xe9 && "$@" torrent show caf\xe9.torrent --json'),
    );
    const skep = [process.execPath, shim];
    const { stdout } = spawnSync('sh', [script, ...skep], { cwd: directory, encoding: 'utf8' });
    expect(JSON.parse(stdout.slice(stdout.indexOf('{')))).toMatchObject({
      name: 'caf\udce9',
      lengthBytes: 6,
    });
    expect(existsSync(inFolder('caf\xe9.torrent'))).toBe(true);
  });

  it.runIf(process.platform === 'linux')(
    'resume a download that was started through a symbolic link',
    async () => {
      const content = makeContent('big.bin', 2_000_000);
      const seed = start('seed', content, ...local, '--json');
      const { magnet } = JSON.parse(await seed.line());
      mkdirSync(join(directory, 'real'));
      symlinkSync('real', join(directory, 'link'));
      const get = (folder: string, ...more: string[]) =>
        run('get', magnet, '-o', join(directory, folder), ...local, '--json', ...more);
      expect((await get('link', '--download-limit', '500K', '--timeout', '2')).code).toBe(8);
      expect((await get('real', '--timeout', '30')).code).toBe(0);
      expect(readFileSync(join(directory, 'real', 'big.bin')).equals(readFileSync(content))).toBe(true);
    },
  );

  it('resume after kill -9 and download less than 1.5 times the content', async () => {
    const length = 4_000_000;
    const content = makeContent('big.bin', length);
    const seed = start('seed', content, ...local, '--upload-limit', '1500K', '--json');
    const ready = JSON.parse(await seed.line());
    const target = join(directory, 'target');
    const args = ['get', ready.magnet, '-o', target, ...local, '--timeout', '30', '--json'];
    const first = start(...args);
    const file = join(target, 'big.bin');
    while (!existsSync(file)) await new Promise((resolve) => setTimeout(resolve, 20));
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    first.child.kill('SIGKILL');
    expect((await first.finished).code).toBe(null);
    const second = await run(...args);
    expect({ code: second.code, stderr: second.stderr }).toMatchObject({ code: 0 });
    expect(readFileSync(file).equals(readFileSync(content))).toBe(true);
    // The margin allows for pieces that were in flight at the kill, which are downloaded twice.
    expect(JSON.parse(second.stdout).downloadedBytes).toBeLessThan(length * 1.5);
  });

  it('report a port in use and an invalid output folder, and leave the content intact', async () => {
    const content = makeContent('data.bin', 40_000);
    const taken = createServer().listen(0, '127.0.0.1');
    await new Promise((resolve) => taken.once('listening', resolve));
    const address = taken.address();
    const port = String(typeof address === 'object' && address !== null ? address.port : 0);
    await expectFailure(
      ['seed', content, ...local, '--port', port],
      7,
      /^(.*\n)*skep: .+in use|another program.+/,
    );
    await new Promise((resolve) => taken.close(resolve));
    await expectFailure(
      ['get', `magnet:?xt=urn:btih:${'a'.repeat(40)}`, '-o', content, ...local],
      2,
      /is not a folder/,
    );
    expect(readFileSync(content)).toHaveLength(40_000);
  });

  it("report a tracker's rejection as text and JSON, without the secrets in its URL", async () => {
    const refusal = 'd14:failure reason12:Unregisterede';
    const tracker = createHttpServer((_, response) => response.writeHead(400).end(refusal));
    await new Promise<void>((resolve) => tracker.listen(0, '127.0.0.1', resolve));
    const address = `127.0.0.1:${(tracker.address() as AddressInfo).port}`;
    const args = ['get', `magnet:?xt=urn:btih:${'b'.repeat(40)}`, '-o', join(directory, 'a'), ...local];
    const secretUrl = `http://alice:secret@${address}/announce/passkey`;
    const got = await run(...args, '--tracker', secretUrl, '--timeout', '1', '--json');
    await new Promise((resolve) => tracker.close(resolve));
    const message = 'The tracker refused: Unregistered';
    expect(got.stderr).toContain(`skep: http://${address}: ${message}\n`);
    expect(got.stderr).toMatch(new RegExp(`skep: Not complete after 1 s.*${message}.*\n$`));
    expect(got.stdout + got.stderr).not.toMatch(/alice|secret|passkey/);
    expect(JSON.parse(got.stdout)).toMatchObject({
      error: { code: 'timeout' },
      corruptBytes: 0,
      downloadedBytesThisRun: 0,
      trackers: [{ url: `http://${address}`, state: 'refused', message }],
    });
  });

  it('get exits with 8 on a timeout, and with 130 on Ctrl-C', async () => {
    const magnet = `magnet:?xt=urn:btih:${'b'.repeat(40)}`;
    const late = await run('get', magnet, '-o', join(directory, 'a'), ...local, '--timeout', '1');
    expect(late.code).toBe(8);
    expect(late.stderr).toMatch(/skep: Not complete after 1 s: no metadata, 0 peers known/);
    const cut = start('get', magnet, '-o', join(directory, 'b'), ...local);
    await new Promise((resolve) => cut.child.stderr?.once('data', resolve));
    await new Promise((resolve) => setTimeout(resolve, 300));
    cut.child.kill('SIGINT');
    expect((await cut.finished).code).toBe(130);
  });
});
