/** Programs whose true verdict is known. Each bug shows in every run, because it needs at most the restart of one node. */

export interface KnownProgram {
  readonly isCorrect: boolean;
  /** The fields of its scenario. */
  readonly scenario: { readonly cluster: object };
  /** The cluster is a lasting one, and the run watches the replacement of its machines. */
  readonly isUpdated?: true;
}

/** One image has all programs. `store.py` and `ask.sh` are those of the tests. */
export const dockerfile = (base: string) => `FROM ${base}
RUN apt-get update && apt-get install -y --no-install-recommends etcd-server etcd-client python3 redis-server
`;

const build = 'image';
const files = ['store.py', 'ask.sh'];
/** All programs get the same time, which is that of the etcd example. */
const recovery = '8s';
const crash = [{ at: '2s', fault: { kind: 'crash', nodes: 'store-1', for: '3s' } }];

const etcd = {
  cluster: {
    groups: {
      store: {
        count: 3,
        build,
        command: `for peer in $SKEP_PEERS; do members="$members\${members:+,}$peer=http://$peer:2380"; done
          exec etcd --name $SKEP_ADDRESS --data-dir $SKEP_DATA/etcd --initial-cluster $members --pre-vote \\
            --listen-peer-urls http://$SKEP_ADDRESS:2380 --initial-advertise-peer-urls http://$SKEP_ADDRESS:2380 \\
            --listen-client-urls http://$SKEP_ADDRESS:2379 --advertise-client-urls http://$SKEP_ADDRESS:2379`,
        ready: { http: ':2379/health' },
        scrape: ':2379/metrics',
        metrics: { isLeader: 'etcd_server_is_leader' },
      },
    },
  },
  workload: {
    nodes: 'store',
    add: 'etcdctl --endpoints $SKEP_ADDRESS:2379 put k/$SKEP_VALUE 1',
    read: 'etcdctl --endpoints $SKEP_ADDRESS:2379 get --prefix k/ --keys-only',
    promises: ['durable', 'linearizable'],
  },
  recovery,
  timeline: [
    {
      at: '2s',
      fault: { kind: 'partition', nodes: { highest: 'store.isLeader' }, from: 'store', for: '5s' },
    },
  ],
  expect: {
    metrics: [{ metric: 'store.isLeader.sum', atLeast: 1, atMost: 1, from: 'lastFault', within: recovery }],
  },
};

/** One server with two clients. The server crashes once. */
function withClients(
  store: object,
  commands: { add: string; read: string; rate?: number; promises?: string[] },
) {
  return {
    cluster: {
      groups: {
        store: { build, ...store },
        client: { count: 2, build, files, after: ['store'], command: 'sleep infinity' },
      },
    },
    workload: { nodes: 'client', ...commands },
    recovery,
    timeline: crash,
  };
}

function redis(persistence: string) {
  const scenario = withClients(
    {
      command: `redis-server --dir $SKEP_DATA --protected-mode no --save '' ${persistence}`,
      ready: { tcp: 6379 },
    },
    {
      add: 'redis-cli -e -h store-1 sadd values $SKEP_VALUE',
      read: 'redis-cli -e -h store-1 smembers values',
    },
  );
  const script = { command: 'timeout 2 redis-cli -e -h store-1 set checked yes', nodes: 'client' };
  return { ...scenario, timeline: [...crash, { at: 'end', script }] };
}

/** Sleeps most of the time. A request takes 10 ms of processor time, and waits for `lockMs`. */
function service(lockMs: number) {
  const source = `import json, time
while True:
    began, done = time.time(), time.process_time() + 0.01
    while time.process_time() < done: pass
    time.sleep(${lockMs / 1_000})
    print(json.dumps({'observe': {'requestMs': 1000 * (time.time() - began)}}))
    time.sleep(0.2)`;
  return {
    cluster: { groups: { app: { build, command: ['python3', '-c', source] } } },
    for: '12s',
    expect: { metrics: [{ metric: 'app.requestMs.p95', atMost: '30ms' }] },
  };
}

function pythonStore(env: object, rate = 10) {
  return withClients(
    { files, command: 'python3 store.py', env, ready: { tcp: 7000 } },
    {
      add: 'bash ask.sh store-1 $SKEP_VALUE',
      read: 'bash ask.sh store-1',
      rate,
      promises: ['durable', 'ordered'],
    },
  );
}

function acrossUpdate(env: object) {
  const store = { build, files, command: 'exec python3 store.py', env, ready: { tcp: 7000 }, minReady: '2s' };
  const workload = {
    nodes: 'store',
    add: 'bash ask.sh store-1 $SKEP_VALUE',
    read: 'bash ask.sh store-1',
    rate: 5,
  };
  const scenario = { cluster: { groups: { store } }, workload, recovery };
  return { scenario, isUpdated: true } as const;
}

export const knownPrograms: Readonly<Record<string, KnownProgram>> = {
  etcd: { isCorrect: true, scenario: etcd },
  redis: { isCorrect: true, scenario: redis('--appendonly yes --appendfsync always') },
  'slow-store': { isCorrect: true, scenario: pythonStore({ SLOW: '1' }, 0.3) },
  'quick-service': { isCorrect: true, scenario: service(0) },
  'updated-store': { isCorrect: true, ...acrossUpdate({}) },
  'store-that-closes-early': { isCorrect: false, ...acrossUpdate({ BUG: 'shutdown' }) },
  'slow-service': { isCorrect: false, scenario: service(100) },
  'redis-without-disk': { isCorrect: false, scenario: redis('--appendonly no') },
  'store-that-repeats': { isCorrect: false, scenario: pythonStore({ BUG: 'twice' }) },
  'store-that-hangs': { isCorrect: false, scenario: pythonStore({ BUG: 'deadlock' }) },
};
