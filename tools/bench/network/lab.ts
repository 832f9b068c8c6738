/** A cluster with kernel shaping, whose nodes run `probe.py`. The benchmark and the tests share it. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createApiClient, Fault, NatKind, scriptLimits } from '@skep/contract';
import { startCli } from 'skep/testing';

const probe = readFileSync(join(import.meta.dirname, 'probe.py'), 'utf8');
const params = { cluster: 'lab' };

export type Lab = Awaited<ReturnType<typeof openLab>>;

/** `bootstrap-1` and `peer-1` are public, and each of `nats` adds a peer. `prefix` starts each `skep` command. */
export async function openLab(flags: readonly string[], nats = NatKind.options, prefix: string[] = []) {
  const directory = mkdtempSync(join(tmpdir(), 'skep-network-'));
  const state = join(directory, 'state');
  const skep = (...args: string[]) => startCli(args, state, {}, prefix).finished;
  const groups = Object.fromEntries(nats.map((nat, at) => [`home${at}`, { count: 1, nat }]));
  const spec = { name: 'lab', bootstrap: 1, peers: 1 + nats.length, grace: '2m', shaping: 'kernel' };
  writeFileSync(join(directory, 'lab.yaml'), JSON.stringify({ ...spec, ...(nats.length > 0 && { groups }) }));
  const close = async () => {
    await skep('down', '--delete-disks', '--yes');
    rmSync(directory, { recursive: true, force: true });
  };
  const up = await skep('up', join(directory, 'lab.yaml'), ...flags);
  if (up.code !== 0) {
    await close();
    throw new Error(up.stderr);
  }
  const { url, pid } = JSON.parse(readFileSync(join(state, 'control-api.json'), 'utf8'));
  const token = readFileSync(join(state, 'admin-token'), 'utf8').trim();
  const api = createApiClient({ baseUrl: url, token, fetch });
  const nodes = await api.listNodes({ params });
  const node = async (slot: string) => (await api.listNodes({ params })).find((each) => each.slot === slot)!;
  const hosts = Object.fromEntries(nodes.map(({ slot, address }) => [slot, address!.host]));

  const start = async (slots: readonly string[], call: string) => {
    const test = { ...params, test: randomBytes(8).toString('hex') };
    const last = `if os.environ['SKEP_SLOT'] in ${JSON.stringify(slots)}: print(json.dumps(${call}))`;
    const source = `${probe}\nimport os\nhosts = ${JSON.stringify(hosts)}\n${last}\n`;
    await api.runScript({ params: test, body: { file: 'probe.py', source, limitMs: scriptLimits.maxMs } });
    return test;
  };
  /** Evaluates a Python expression in a node. `hosts` has the address of each slot. */
  const ask = async (slot: string, call: string): Promise<unknown> => {
    const test = await start([slot], call);
    for (; ; await sleep(50)) {
      const { state: progress, results } = await api.getTests({ params: test });
      if (progress !== 'done') continue;
      const [check] = results.find((each) => each.slot === slot)?.checks ?? [];
      if (check?.outcome !== 'passed') throw new Error(`${slot}: ${check?.detail} ${check?.output}`);
      return JSON.parse(check.output!);
    }
  };
  await start(['bootstrap-1', 'peer-1'], 'serve(hosts.values())');

  return {
    skep,
    nodes,
    node,
    ask,
    close,
    apiPid: pid as number,
    events: () => api.listEvents({ params, query: {} }),
    classify: (at: number) =>
      ask(
        nodes.find(({ group }) => group === `home${at}`)!.slot,
        "nat(hosts['bootstrap-1'], hosts['peer-1'])",
      ),
    /** Injects a fault at `peer-1`, and waits until the `confirming` nodes have applied it. Returns its end. */
    async inject(fields: object, confirming = ['peer-1', 'bootstrap-1']) {
      const body = Fault.parse({ nodes: ['peer-1'], ...fields });
      const { id } = await api.injectFault({ params, body });
      for (const slot of confirming) while (!(await node(slot)).appliedFaults?.includes(id)) await sleep(50);
      return () => api.cancelFault({ params: { ...params, fault: id } });
    },
  };
}
