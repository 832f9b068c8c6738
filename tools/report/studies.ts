/** The studies of the report. Each has a table of runs in docs/report/data/, and the command that made it. */

export interface Study {
  /** The arguments of `skep run`, or of `npm run bench --` for a benchmark. */
  readonly args: readonly string[];
  readonly isBenchmark?: true;
  /** The study takes more than half an hour, so `--fresh` runs it only by name. */
  readonly isLong?: true;
}

const run = (file: string, repeats: number, ...more: string[]): Study => ({
  args: [`${file}.yaml`, '--repeats', String(repeats), ...more],
});
const own = (name: string) => `docs/report/scenarios/${name}`;
const onProcesses = ['--runner', 'process'];
const only = (...variants: string[]) => variants.flatMap((variant) => ['--variant', variant]);

/** In the order in which the report numbers them. */
export const studies: Readonly<Record<string, Study>> = {
  'bad-links': run('scenarios/bad-links', 10),
  'bad-links-real': run('scenarios/bad-links', 5, ...onProcesses),
  'seeders-and-leeches': run('scenarios/seeders-and-leeches', 10),
  'distribution-bound': run('scenarios/distribution-bound', 5),
  'seeder-dies': run('scenarios/seeder-dies', 10),
  'leeches-die': run(own('leeches-die'), 10),
  'healing-steps': run(own('healing-steps'), 20),
  'healing-steps-real': run(
    own('healing-steps'),
    10,
    ...onProcesses,
    ...only('leader-crashes', 'leader-freezes'),
  ),
  'false-alarms': run(own('false-alarms'), 20),
  partition: run('scenarios/partition', 10),
  'control-api-away': run('scenarios/control-api-away', 10),
  'index-convergence': run(own('index-convergence'), 10),
  reputation: { ...run(own('reputation'), 20), isLong: true },
  'reputation-real': { ...run('scenarios/reputation-processes', 10, ...onProcesses), isLong: true },
  'sybil-upload': run('scenarios/sybil-upload', 5),
  'sybil-connections': run('scenarios/sybil-connections', 5),
  'dht-eclipse': run('scenarios/dht-eclipse', 10),
  clients: { ...run('scenarios/clients', 5, '--runner', 'docker', '--image', 'skep:clients'), isLong: true },
  transfer: { args: ['transfer', '--rounds', '5'], isBenchmark: true },
  'swarm-size': run(own('swarm-size'), 5),
  'ring-size': run(own('ring-size'), 10),
};

export const commandOf = ({ args, isBenchmark }: Study): string =>
  `${isBenchmark ? 'npm run bench --' : 'npx skep run'} ${args.join(' ')}`;
