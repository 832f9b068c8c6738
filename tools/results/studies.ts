/** The studies and benchmarks behind docs/results, the benchmark page and the report. */
import type { VariantExpectation } from '@skep/contract';

/** Only `simulated` gives the same results on a busy computer. */
export const classes = ['simulated', 'real', 'benchmarks'] as const;

/** The sections of docs/results/README.md, each with its title. */
export const topics = {
  speed: 'The speed of a swarm',
  departures: 'Peers that leave or fail',
  papers: 'Comparisons with published results',
  healing: 'How a cluster heals',
  attacks: 'Free riders and Sybil attacks',
  runners: 'The simulator against real runners',
  programs: 'Other clients and programs',
};
type Topic = keyof typeof topics;

export interface ScenarioStudy {
  readonly topic: Topic;
  readonly class: (typeof classes)[number];
  readonly scenario: string;
  readonly runner: 'sim' | 'process' | 'docker' | 'kubernetes';
  /** Replaces the scenario's own number. */
  readonly repeats?: number;
  /** Comparisons that Skep may miss, or that the runs cannot decide. The page reports them, but they fail nothing. */
  readonly goals?: readonly VariantExpectation[];
  /** The data keep the events and the samples of this variant's first run, for a figure of the report. */
  readonly example?: string;
  /** The data keep the time of each download, for a figure of the report. */
  readonly keepsDownloads?: true;
  /** The id of the main figure of the page. By default, it is the overview or the plot of the first metric. */
  readonly figure?: string;
}

export interface Benchmark {
  readonly class: (typeof classes)[number];
  /** The arguments of `npm run bench -- NAME`. With `--json`, the output becomes a table. */
  readonly args: readonly string[];
  /** Explains the figures on the benchmark page. It must not contain a measurement. */
  readonly text: string;
}

export type Study = ScenarioStudy | Benchmark;

const simulated = (topic: Topic, name: string, more: Partial<ScenarioStudy> = {}): Record<string, Study> => ({
  [name]: { class: 'simulated', topic, scenario: `scenarios/${name}.yaml`, runner: 'sim', ...more },
});
const real = (
  topic: Topic,
  scenario: string,
  runner: ScenarioStudy['runner'],
  more: Partial<ScenarioStudy> = {},
): Study => ({
  class: 'real',
  topic,
  scenario,
  runner,
  ...more,
});

export const studies: Readonly<Record<string, Study>> = {
  ...simulated('runners', 'fidelity', { repeats: 10 }),
  'fidelity-process': real('runners', 'scenarios/fidelity.yaml', 'process'),
  'fidelity-kubernetes': real('runners', 'scenarios/fidelity.yaml', 'kubernetes'),
  ...simulated('speed', 'first-swarm'),
  ...simulated('speed', 'swarm-size'),
  ...simulated('speed', 'distribution-bound'),
  ...simulated('speed', 'large-file', { goals: [{ metric: 'lastOverBound', of: '1-gib', atMost: 1.15 }] }),
  bound: {
    class: 'simulated',
    args: ['--json'],
    text: `Simulated swarms. \`bound\` is the minimum time in seconds that the links allow. \`median\` and \`slowest\`
      are download times divided by it, as medians of three runs. \`goal\` is the goal for \`slowest\`: a larger value
      misses it. \`unfinished\` counts the runs in which a leech did not finish. \`seederCopies\` is the seeder's
      upload divided by the size of the file.`,
  },
  gossipsub: real('programs', 'examples/gossipsub/scenario.yaml', 'process', { figure: 'messages' }),
  nodes: {
    class: 'benchmarks',
    args: ['--json'],
    text: `Skep's process runner and Mininet each start nodes that only sleep, once per size and as root. The memory is the
      proportional set size of the tool's processes, without the kernel's own memory. Skep's nodes have agents, traffic
      counters and delayed links. Mininet's hosts share one Linux bridge, and have none of these.`,
  },
  clients: real('programs', 'scenarios/clients.yaml', 'docker', { keepsDownloads: true }),
  transfer: {
    class: 'benchmarks',
    args: ['--rounds', '5', '--json'],
    text: `One seed sends 1 GiB to one leech over loopback. The figures are medians of the rounds, and the memory is
      that of the largest process. Skep flushes its file to the disk, and the other clients do not.`,
  },
  swarm: {
    class: 'benchmarks',
    args: ['--rounds', '5', '--json'],
    text: 'One seed sends 256 MiB to eight leeches over loopback, so the processor is the limit.',
  },
  ...simulated('departures', 'seeders-and-leeches'),
  ...simulated('departures', 'seeder-dies'),
  ...simulated('departures', 'leeches-die'),
  ...simulated('departures', 'leech-resumes'),
  ...simulated('speed', 'bad-links'),
  ...simulated('departures', 'churn'),
  ...simulated('papers', 'fluid-model'),
  ...simulated('papers', 'clustering', { scenario: 'examples/clustering/scenario.yaml' }),
  ...simulated('papers', 'kraken'),
  ...simulated('speed', 'two-hundred-peers'),
  ...simulated('healing', 'healing-steps', { example: 'leader-freezes' }),
  ...simulated('healing', 'false-alarms'),
  ...simulated('healing', 'leader-dies'),
  ...simulated('healing', 'bootstrap-dies'),
  ...simulated('healing', 'all-bootstraps-die'),
  healing: {
    class: 'simulated',
    args: ['--members', '20', '--seeds', '10'],
    text: `A simulated ring with default settings and 50 ms round trips, and HashiCorp's memberlist with its LAN
      defaults. Times run from the fault. Traffic is what one node sends, including IP and UDP headers.`,
  },
  ...simulated('healing', 'partition', { example: 'for=30s' }),
  ...simulated('healing', 'control-api-away'),
  ...simulated('departures', 'full-disk'),
  ...simulated('healing', 'wrong-clock'),
  ...simulated('healing', 'index-heals'),
  ...simulated('attacks', 'reputation', {
    goals: [
      { metric: 'lateDownload', of: 'late', atMost: 1.1, times: 'late-none' },
      // Without reputation, nobody reads reports, so colluders are plain free riders.
      { metric: 'attackerSlowdown', of: 'collude', atLeast: 0.95, times: 'free-ride-none' },
      { metric: 'attackerRate', of: 'whitewash', atMost: 1.2, times: 'free-ride' },
    ],
  }),
  ...simulated('attacks', 'sybil-limits', {
    goals: [
      { metric: 'attackerShare', of: '10-sybils', atMost: '10%' },
      { metric: 'attackerShare', of: '1000-sybils', atMost: '10%' },
      { metric: 'attackerShare', of: '1000-sybils', atMost: 1.1, times: '10-sybils' },
    ],
  }),
  ...simulated('attacks', 'sybil-upload'),
  ...simulated('attacks', 'sybil-policies'),
  ...simulated('attacks', 'sybil-connections'),
  ...simulated('attacks', 'dht-eclipse'),
  etcd: real('programs', 'examples/etcd/scenario.yaml', 'process', { repeats: 5, example: 'etcd-leader' }),
  tiny: {
    class: 'benchmarks',
    args: ['--json'],
    text: 'Skep downloads 3,000 files of 1,000 bytes, and flushes each. One file shows the cost of its start.',
  },
  commands: {
    class: 'benchmarks',
    args: ['--json'],
    text: `An operator starts a cluster, inspects it, changes one field, stops a node, and deletes the cluster with its disks.
      The cluster has three members of etcd, or 200 nodes that only sleep. The nodes are processes, unless the column names
      Docker or Compose. The command runs from a clone. An empty cell means that the interface has no such operation, or that
      another column has it. The times of \`up\`, \`change\`, \`nodes stop\`, \`down\` and \`cdk synth\` are single
      measurements, and last until the work is complete. The others are medians of nine rounds. With the command and Python,
      \`up\` and \`down\` also start and stop the control API. \`change\` sets a variable, with a \`minReady\` of 1 s. Skep
      restarts one member of etcd at a time, or half of the idle nodes, and waits until they stay ready. Compose restarts all
      members at once. Its \`status\` is \`ps\`, and its \`cp\` is \`docker cp\`.`,
  },
  start: { class: 'benchmarks', args: [], text: 'The time to start the command and an agent.' },
  dashboard: {
    class: 'benchmarks',
    args: ['--minutes', '1'],
    text: 'The dashboard in Chromium, with 1,000 nodes and then with the pictures of 200 peers.',
  },
  'control-api': {
    class: 'benchmarks',
    args: [],
    text: `The control API runs in its own process, with SQLite and TLS. 4,000 synthetic agents report a download,
      while a client repeats the calls of an open dashboard. Then the control API is paused for 15 s, and restarted.`,
  },
  jobs: {
    class: 'benchmarks',
    args: [],
    text: `A study of eight light runs on Kubernetes, with four jobs and then with one. Each run has three nodes that
      only sleep. The cluster is that of the tests, so all pods share one computer. The last line is an estimate from
      the control API's load, and not a measurement.`,
  },
  network: {
    class: 'benchmarks',
    args: [],
    text: 'Kernel shaping on processes, measured from inside the nodes. Rates include the IP and TCP headers.',
  },
  update: {
    class: 'simulated',
    args: ['--json'],
    text: `A simulated rolling update of 3 bootstrap nodes and 100 peers that share a small file, with the default
      settings and EC2's estimated speeds. The goal is under 40 minutes. Every two seconds, a new DHT client looks up the
      file through the bootstrap nodes. A lookup succeeds if it finds a running peer that has the whole file.
      The other rows bring a new image to 100 programs, with a pull of 30 s. Their goals are 90 s and 4 minutes.`,
  },
};

/** The arguments of `skep run`, without those that depend on the computer. */
export const argumentsOf = ({ scenario, runner, repeats }: ScenarioStudy): string[] => [
  scenario,
  ...(runner === 'sim' ? [] : ['--runner', runner]),
  ...(repeats === undefined ? [] : ['--repeats', String(repeats)]),
];

export function commandOf(name: string): string {
  const study = studies[name]!;
  if ('args' in study) return ['npm run bench --', name, ...study.args].join(' ');
  const image = { sim: '', process: '', docker: ' --image skep:clients', kubernetes: ' --image IMAGE' };
  return `npx skep run ${argumentsOf(study).join(' ')}${image[study.runner]}`;
}
