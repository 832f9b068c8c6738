/** A link to the dashboard signs its reader in, so a log must not get one. test/aws/connect.test.ts covers the tunnel. */
import { spawnSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { type Finished, runCli, shim, startCli } from 'skep/testing';
import { expect, it, onTestFinished } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';

const groups = { app: { command: 'exec sleep 1d', minReady: '1s' } };
const offline = ['--host', '127.0.0.1', '--no-dht', '--no-lsd'];

/** Signs in with the code of a link, as the page does. */
async function roleOf(link: string): Promise<string> {
  const { origin, hash } = new URL(link);
  const body = JSON.stringify({ code: new URLSearchParams(hash.slice(1)).get('code') });
  const headers = { 'content-type': 'application/json' };
  const session = await fetch(`${origin}/v1/sessions`, { method: 'POST', headers, body });
  const authorization = `Bearer ${((await session.json()) as { token: string }).token}`;
  const answer = await fetch(`${origin}/v1/session`, { headers: { authorization } });
  return ((await answer.json()) as { role: string }).role;
}

function labBench() {
  const bench = studyBench();
  writeFileSync(bench.at('lab.json'), JSON.stringify({ name: 'lab', groups }));
  onTestFinished(async () => {
    const { stdout } = await runCli(['status', '--json'], bench.at('state'));
    for (const { name } of JSON.parse(stdout).clusters ?? [])
      await runCli(['down', '-c', name, '--delete-disks', '--yes'], bench.at('state'));
    await runCli(['ui', '--stop'], bench.at('state'));
  });
  return bench;
}

it('prints no credential into a pipe, but a command that prints a link', { timeout: 400_000 }, async () => {
  const { at, read, skep } = labBench();
  const logs: string[] = [];
  function keep({ stdout, stderr }: Finished): string {
    logs.push(stdout + stderr);
    expect(stdout + stderr).not.toMatch(/(token|code)=/);
    return stdout + stderr;
  }
  /** The advice must work without the environment of the command that gave it. */
  async function follow(log: string): Promise<string> {
    expect(log).toMatch(/(dashboard|page):? +http:\/\/127\.0\.0\.1:\d+\//i);
    const words = /run: skep (dashboard .*)/.exec(log)![1]!.split(' ');
    return roleOf((await runCli(words, at('elsewhere'))).stdout);
  }

  const scenario = { name: 'lost', for: '1s', cluster: { groups: { app: { command: 'exit 1' } } } };
  writeFileSync(at('lost.json'), JSON.stringify(scenario));
  for (const args of [
    ['up', at('lab.json')],
    ['status'],
    ['run', at('lost.json'), '--runner', 'process', '--keep', '--out', at('results')],
    ['ui', '--no-open', '--folder', at('downloads'), ...offline],
  ]) {
    expect(await follow(keep(await skep(...args))), args[0]).toBe('admin');
    rmSync(at('results'), { recursive: true, force: true });
    keep(await skep(...args, '--json'));
    rmSync(at('results'), { recursive: true, force: true });
  }

  const { api, page } = JSON.parse((await skep('status', '-c', 'lab', '--json')).stdout);
  expect(page).toBe(`${api}/#cluster=lab`);
  for (const role of ['operator', 'viewer'])
    writeFileSync(at(role), (await skep('tokens', 'create', `ci-${role}`, '--role', role)).stdout);
  expect(await follow(keep(await skep('status', '--api', api, '--token-file', at('operator'))))).toBe(
    'operator',
  );
  const asViewer = (command: string) =>
    runCli([command, '--api', api], at('elsewhere'), { SKEP_TOKEN: read('viewer').trim() });
  expect(keep(await asViewer('status'))).toContain(`--api ${api} --cluster`);
  expect((await asViewer('dashboard')).stdout).toContain(`#token=${read('viewer').trim()}`);

  writeFileSync(at('a.bin'), 'bees');
  const small = ['--content', at('a.bin'), '--peers', '2', '--index', '0'];
  const demo = startCli(['demo', ...small], at('state'));
  onTestFinished(async () => {
    demo.child.kill('SIGINT');
    await demo.finished;
  });
  let said = '';
  demo.child.stderr!.on('data', (text) => (said += text));
  await expect.poll(() => said, { timeout: 240_000 }).toContain('playground  ');
  expect(await follow(said)).toBe('admin');
  const files = ['admin-token', 'demo-token', 'control-api/viewer-token', 'ui/admin-token'];
  const tokens = [...files.map((name) => `state/${name}`), 'operator', 'viewer'].map(read);
  demo.child.kill('SIGINT');
  keep(await demo.finished);

  logs.push(read('state/control-api.log'), read('state/ui/control-api.log'));
  for (const token of tokens) expect(logs.join('\n')).not.toContain(token.trim());
});

it('prints a link that signs in only if all output goes to a terminal', { timeout: 120_000 }, async () => {
  const { at, root } = labBench();
  function inTerminal(line: string, more = {}): string {
    const command = `'${process.execPath}' '${shim}' ${line}`;
    const env = { ...process.env, SKEP_STATE: at('state'), ...more };
    return spawnSync('script', ['-qec', command, '/dev/null'], { cwd: root, env, encoding: 'utf8' }).stdout;
  }
  const [link] = /http:\S+#token=\w+&code=\w+&cluster=lab/.exec(inTerminal('up lab.json'))!;
  expect(await roleOf(link)).toBe('admin');
  for (const line of ['status --json', 'status | cat', 'status 2>/dev/null'])
    expect(inTerminal(line), line).toContain('/#cluster=lab');
  expect(inTerminal('status', { CI: 'true' })).toContain('/#cluster=lab');
});
