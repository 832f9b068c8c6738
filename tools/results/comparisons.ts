/** Compares the saved results with each other: Skep with other programs, and the simulator with real runners. */
import { metricNamed } from '@skep/contract';
import { estimate, formatEstimate } from '@skep/experiments';
import { readRecord, readTable } from './data.ts';

/** A table with its headings in the first row, and the sentences that belong below it. */
export interface Comparison {
  readonly table: string[][];
  readonly conclusion: string;
}

const times = (ratio: number) => `${Number(ratio.toPrecision(2))} ×`;
const rowsOf = (benchmark: string) => readRecord(benchmark)!.rows!;

function clientRatios(benchmark: string, task: string): string[][] {
  const skep = rowsOf(benchmark).find(({ name }) => name === 'skep')!;
  const others = rowsOf(benchmark).filter(({ name }) => name !== 'skep');
  return others.map((other) => [
    `[${task}](#${benchmark})`,
    `${other.name} ${other.version}`,
    ...['seconds', 'cpuSeconds', 'memoryMegabytes'].map((key) =>
      times(Number(skep[key]) / Number(other[key])),
    ),
  ]);
}

function mininetRatios(): string[] {
  const [skep, mininet] = ['Skep', 'Mininet'].map(
    (name) => rowsOf('nodes').findLast(({ tool }) => tool === name)!,
  );
  return [
    `[Start ${skep!.nodes} nodes, and let them idle](#nodes)`,
    'Mininet',
    ...['start (s)', 'idle (cores)', 'memory (MiB)'].map((key) =>
      times(Number(skep![key]) / Number(mininet![key])),
    ),
  ];
}

/** Skep's figure divided by memberlist's. `line` is the start of a line in the output of the benchmark. */
function memberlistRatio(fault: string, line: string): string {
  const { output } = readRecord('healing')!;
  const [skep, memberlist] = ['skep', 'memberlist'].map((program) => {
    const section = new RegExp(`## ${program}: \\d+ members, ${fault}:.*?${line} +([\\d,]+)`, 's');
    return Number(section.exec(output!)![1]!.replaceAll(',', ''));
  });
  return times(skep! / memberlist!);
}

/** The ratios with which the benchmark page starts. Its links lead to the sections of that page. */
export function compareWithOthers(): Comparison {
  const slowest = rowsOf('bound').map((swarm) => Number(swarm.slowest));
  return {
    table: [
      ['Task', 'Skep divided by', 'Time', 'Processor time', 'Memory'],
      ...clientRatios('transfer', 'Send a file to one leech'),
      ...clientRatios('swarm', 'Send a file to eight leeches'),
      mininetRatios(),
      [
        '[Agree that a silent node is dead](#healing)',
        'memberlist',
        memberlistRatio('silence', 'agreed dead +p50'),
        '',
        '',
      ],
    ],
    conclusion: `While nothing fails, a node of Skep's ring sends ${memberlistRatio('silence', 'at rest')} the bytes of a
      memberlist node. No program can spread a file faster than the links allow. In ${slowest.length}
      [simulated swarms](#bound), Skep's last download takes from ${times(Math.min(...slowest))} to
      ${times(Math.max(...slowest))} that minimum time, with a median of ${times(estimate(slowest).value!)}.`,
  };
}

/** The studies of scenarios/fidelity.yaml, each with the name of its runner. The simulator comes first. */
export const runnerStudies = {
  fidelity: 'Simulator',
  'fidelity-process': 'Processes',
  'fidelity-kubernetes': 'Kubernetes',
};

const runnerFigures = [
  { label: 'download without loss', variant: 'crash', metric: 'downloadMedian' },
  { label: 'download with loss', variant: 'loss', metric: 'downloadMedian' },
  { label: 'detect a freeze', variant: 'freeze', metric: 'healDetect' },
  { label: 'detect a crash', variant: 'crash', metric: 'healDetect' },
  { label: 'replace a frozen node', variant: 'freeze', metric: 'healReplace' },
  { label: 'replace a crashed node', variant: 'crash', metric: 'healReplace' },
] as const;

/** Two medians agree if they differ by less than this share. The report uses the same limit. */
const AGREEMENT = 0.15;

/** The medians of the same scenario on each runner, and how far the real ones are from the simulated one. */
export function compareRunners(): Comparison {
  const figures = runnerFigures.map(({ label, variant, metric }) => {
    const medians = Object.keys(runnerStudies).map((study) => {
      const runs = readTable(study).filter((run) => run.variant === variant && run[metric] !== '');
      return estimate(runs.map((run) => Number(run[metric])));
    });
    const [simulated, ...real] = medians.map(({ value }) => value!);
    const gap = Math.max(...real.map((value) => Math.abs(value / simulated! - 1)));
    const cells = medians.map((median) => formatEstimate(median, metricNamed(metric)));
    return { label, gap, cells };
  });
  const percent = (share: number) => `${Math.round(100 * share)} %`;
  const listOf = (some: typeof figures) =>
    new Intl.ListFormat('en-GB').format(some.map(({ label }) => `to ${label}`));
  const close = figures.filter(({ gap }) => gap < AGREEMENT);
  const far = figures.filter(({ gap }) => gap >= AGREEMENT);
  return {
    table: [
      ['Time to', ...Object.values(runnerStudies), 'Largest difference from the simulator'],
      ...figures.map(({ label, cells, gap }) => [label, ...cells, percent(gap)]),
    ],
    conclusion: `The simulator predicts the time ${listOf(close)} within ${percent(Math.max(...close.map(({ gap }) => gap)))}.
      It does not predict the time ${listOf(far)}.`,
  };
}
