/**
 * Entry point of `npm run bench [-- NAME [OPTIONS]]`. Timings depend on the machine, so most benchmarks also
 * measure a baseline in the same run.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';

interface Benchmark {
  readonly description: string;
  readonly options: string;
}

const benchmarks: Readonly<Record<string, Benchmark>> = {
  bound: {
    description: 'download times of simulated swarms, divided by the minimum that their links allow',
    options: '([SCENARIO...] [--repeats N] | --random N) [--seed N] [--against COMMIT] [--json]',
  },
  commands: {
    description:
      "time of an operator's commands through each interface, compared with Docker Compose (needs root)",
    options: '[--parts etcd,docker,compose,idle,synth] [--nodes N] [--rounds N] [--skep FILE] [--json]',
  },
  'control-api': {
    description:
      'load of the control API with synthetic agents, the cost of a change, and the recovery from an outage',
    options:
      '[--peers N] [--programs] [--parts steady,changes,pause,restart,overload] [--slowdown N] [--seconds N] [--profile DIR]',
  },
  tiny: {
    description: 'time to download 3,000 tiny files, compared with cp',
    options: '[--files N] [--rounds N] [--dir DIR] [--json]',
  },
  dashboard: {
    description:
      'size, first picture, frame time and memory of the dashboard with 1,000 nodes, and of its pictures (needs Chromium)',
    options: '[--minutes N]',
  },
  healing: {
    description: 'how fast a simulated ring detects and replaces a dead node, compared with memberlist',
    options:
      '[--members N] [--fault kill|silence|leader|transfer] [--seeds N] [--no-anchors] [--json] | --curve [--hours N]',
  },
  hunt: {
    description:
      'time until `skep hunt` finds the known failures of the examples, and how often they fail again',
    options: '[EXAMPLE...] [--seeds N] [--minutes N]',
  },
  jobs: {
    description:
      "a study on Kubernetes with one job and with several, and the control API's load (needs root and Docker)",
    options: '[--jobs N] [--seconds N]',
  },
  messages: {
    description:
      'delays of a flood on a random graph, compared with its shortest paths, and the size of the report',
    options: '[--nodes N] [--degree N] [--messages N] [--pause SECONDS] [--json]',
  },
  netem: {
    description:
      'delay, jitter and rates with netem, compared with the fallback (needs QEMU and test/kernel/install-kernel)',
    options: '',
  },
  network: {
    description: 'rates, delay, loss and NAT of kernel shaping, measured from inside the nodes',
    options: '[--image IMAGE]',
  },
  nodes: {
    description: 'time to start, memory and processor time of idle nodes, compared with Mininet (needs root)',
    options: '[--nodes N,N] [--round-trip SCENARIO] [--against SKEP] [--json]',
  },
  plan: {
    description: 'time of a dry run that changes a cluster of 5,000 nodes',
    options: '[--json]',
  },
  verdicts: {
    description:
      'how often the verdict on correct and broken programs is wrong, on an idle and on a busy computer',
    options:
      '[PROGRAM...] [--runners process,docker] [--loads idle,busy] [--repeats N] [--jobs N] [--skep FILE] [--out DIR]',
  },
  sim: {
    description: 'speed and memory use of the simulator on one core',
    options: '[dht|swarm|all] [--nodes N] [--peers N] [--mib N] [--piece-mib N] [--neighbours N]',
  },
  sybil: {
    description: 'DHT lookups that succeed among 10,000 simulated nodes under Sybil attacks',
    options: '[--nodes N] [--percent N] [--hostile N] [--lookups N] [--bep42 on|off] [--seed N]',
  },
  truth: {
    description: 'accuracy of the simulator, compared with real swarms (the kernel part needs root)',
    options: '[--part kernel|shaped|all] [--rounds N]',
  },
  update: {
    description:
      "time of simulated rolling updates at EC2's speeds: new machines for a swarm, and a new image for programs",
    options: '[--peers N] [--programs N] [--seed N] [--json]',
  },
  start: {
    description: 'startup time of `skep` and an agent, compared with plain Node',
    options: '[--rounds N]',
  },
  swarm: {
    description: '256 MiB from one seed to eight leeches, compared with aria2, libtorrent and qBittorrent',
    options: '[--mib N] [--rounds N] [--clients A,B] [--dir DIR] [--json]',
  },
  transfer: {
    description: '1 GiB from `skep seed` to `skep get`, compared with the same clients',
    options: '[--mib N] [--rounds N] [--clients A,B] [--dir DIR] [--json]',
  },
};

/** Node flags per benchmark. The simulator is measured on one core, so its GC must not use extra threads. */
const nodeFlags: Record<string, readonly string[]> = {
  sybil: ['--min-semi-space-size=128', '--max-semi-space-size=128'],
  sim: [
    '--single-threaded-gc',
    '--max-old-space-size=16384',
    '--min-semi-space-size=1024',
    '--max-semi-space-size=1024',
  ],
};

const [name, ...args] = process.argv.slice(2);
const isKnown = name === undefined || Object.hasOwn(benchmarks, name);
if (!isKnown || args.includes('--help')) {
  console.log('npm run bench [-- NAME [OPTIONS]]\nWithout NAME, runs every benchmark.\n');
  for (const [each, { description, options }] of Object.entries(benchmarks))
    console.log(`  ${each.padEnd(11)} ${description}\n              ${options}`);
  process.exit(isKnown || name === '--help' || name === '-h' ? 0 : 2);
}

for (const each of name === undefined ? Object.keys(benchmarks) : [name]) {
  console.error(`\n# ${each}: ${benchmarks[each]!.description}`);
  const { status } = spawnSync(
    process.execPath,
    [...(nodeFlags[each] ?? []), join(import.meta.dirname, `${each}.ts`), ...args],
    { stdio: 'inherit', env: { ...process.env, SKEP_OFFLINE: '1' } },
  );
  if (status !== 0) process.exitCode = 1;
}
