/** Operates one cluster from its start to its end, through each of Skep's interfaces. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type ApiClient, copyHeaders, createApiClient, isUpdating } from '@skep/contract';
import { CommandChannel } from '@skep/contract/cluster/command-channel';
import { createNodeHost } from '@skep/host/node';
import { readDaemonRecord } from '../../../cli/src/api/records.ts';
import { root } from '../../current-build.ts';
import { CLUSTER, COPIED_FILE, NODE, Stopwatch, specOf, type Times, waitUntil } from './setups.ts';

export interface Trial {
  /** The `skep` command. */
  readonly program: string;
  readonly scratch: string;
  readonly group: { readonly count: number };
  readonly rounds: number;
}

const host = createNodeHost();

/** A new state folder, and a function that runs `skep` with it. */
function newState({ program, scratch }: Trial) {
  const folder = mkdtempSync(join(scratch, 'trial-'));
  const state = join(folder, 'state');
  const env = { ...process.env, SKEP_STATE: state };
  const skep = (...args: string[]) =>
    execFileSync(process.execPath, [program, ...args], {
      cwd: folder,
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
  /** Also ends a cluster that a failed operation has left. */
  const cleanUp = () => readDaemonRecord(state) && skep('down', '--delete-disks', '--yes');
  return { folder, state, skep, cleanUp };
}

/** `up` includes the start of the control API, and `down` its end. */
export async function timeCommand(trial: Trial, upOptions: readonly string[] = []): Promise<Times> {
  const { folder, skep, cleanUp } = newState(trial);
  const watch = new Stopwatch(trial.rounds);
  for (const version of [1, 2])
    writeFileSync(join(folder, `${version}.json`), JSON.stringify(specOf(trial.group, version)));
  try {
    await watch.once('up', () => skep('up', '1.json', ...upOptions));
    await watch.repeat('status', () => skep('status'));
    await watch.repeat('nodes', () => skep('nodes'));
    await watch.repeat('logs', () => skep('logs', NODE));
    await watch.repeat('exec', () => skep('exec', NODE, 'true'));
    await watch.repeat('cp', () => skep('cp', `${NODE}:${COPIED_FILE}`, 'copy'));
    await watch.once('change', () => skep('up', '2.json'));
    await watch.once('nodes stop', () => skep('nodes', 'stop', NODE));
    await watch.once('down', () => skep('down', '--delete-disks', '--yes'));
  } finally {
    cleanUp();
  }
  return watch.times;
}

/** The control API already runs. Each operation includes the requests that wait for its end. */
export async function timeRest(trial: Trial): Promise<Times> {
  const { folder, state, skep, cleanUp } = newState(trial);
  const watch = new Stopwatch(trial.rounds);
  writeFileSync(join(folder, 'empty.json'), JSON.stringify(specOf({ ...trial.group, count: 0 }, 1)));
  try {
    skep('up', 'empty.json');
    const { url, token } = readDaemonRecord(state)!;
    const api = createApiClient({ baseUrl: url, token, fetch: host.http.fetch });
    const params = { cluster: CLUSTER };
    const node = { ...params, slot: NODE };
    // Each answer lists all nodes, so frequent requests would slow a large cluster down.
    const awaitNodes = (isDone: (nodes: Awaited<ReturnType<ApiClient['listNodes']>>) => boolean) =>
      waitUntil(async () => isDone(await api.listNodes({ params })), 20 + trial.group.count / 2);
    // The control API also accepts the form of a file, which the typed client does not know.
    const apply = (version: number) => api.applySpec({ params, body: specOf(trial.group, version) as never });
    const down = async () => {
      await api.deleteCluster({ params, query: { deleteDisks: 'true' } });
      await waitUntil(async () => (await api.listClusters({ query: { nodes: 'none' } })).length === 0);
    };
    await down();
    await watch.once('up', async () => {
      await apply(1);
      await awaitNodes((nodes) => nodes.every(({ health }) => health === 'healthy'));
    });
    await watch.repeat('status', () => api.getCluster({ params }));
    await watch.repeat('nodes', () => api.listNodes({ params }));
    await watch.repeat('logs', async () => (await api.nodeLogs({ params: node })).text());
    await watch.repeat('exec', () => runTrue(api));
    await watch.repeat('cp', async () =>
      (await api.copyFromNode({ params: node, query: { path: COPIED_FILE } })).bytes(),
    );
    await watch.once('change', async () => {
      await apply(2);
      await waitUntil(async () => !isUpdating(await api.getUpdate({ params })));
      const { state: outcome, message } = await api.getUpdate({ params });
      if (outcome !== 'complete') throw new Error(`The update has stopped. ${message}`);
    });
    await watch.once('nodes stop', async () => {
      await api.stopNode({ params: node });
      await awaitNodes((nodes) => nodes.some(({ stop }) => stop === 'complete'));
    });
    await watch.once('down', down);
  } finally {
    cleanUp();
  }
  return watch.times;
}

async function runTrue(api: ApiClient): Promise<void> {
  const { body, headers } = await api.runCommand({
    params: { cluster: CLUSTER, slot: NODE },
    body: { command: ['true'] },
  });
  const channel = new CommandChannel(host.clock);
  const params = { cluster: CLUSTER, copy: headers.get(copyHeaders.id)! };
  // The node may close the input before this request ends.
  api.sendCommandInput({ params, body: channel.outgoing }).catch(() => undefined);
  let exitCode: number | undefined;
  await channel.receive(body!, async (kind, data) => {
    if (kind === 'exit') exitCode = data[0];
  });
  channel.close();
  if (exitCode !== 0) throw new Error(`The command on ${NODE} ended with ${exitCode}`);
}

export function timePython({ program, scratch, group, rounds }: Trial): Times {
  const bin = join(mkdtempSync(join(scratch, 'python-')), 'bin');
  mkdirSync(bin);
  symlinkSync(program, join(bin, 'skep'));
  symlinkSync(process.execPath, join(bin, 'node'));
  const env = {
    ...process.env,
    PATH: `${bin}${delimiter}${process.env.PATH}`,
    PYTHONPATH: join(root, 'bindings/python/src'),
  };
  const input = JSON.stringify({ first: specOf(group, 1), second: specOf(group, 2), node: NODE, rounds });
  const script = join(import.meta.dirname, 'operate.py');
  return JSON.parse(execFileSync('python3', ['-B', script], { env, input, encoding: 'utf8' }));
}
