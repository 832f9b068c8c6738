/** `npm run soak -- NAME [OPTIONS]` runs long searches for bugs. Add a regression test for each bug found. */
import { soakAgents } from './agents.ts';
import { soakApi } from './api.ts';
import { soakControlApiModel } from './control-api-model.ts';
import { soakDecoderFuzzing } from './decoder-fuzzing.ts';
import { soakIndexReplication } from './index-replication.ts';
import { soakInterop } from './interop.ts';
import { soakMemoryAttacks } from './memory-attacks.ts';
import { soakProcessFaults } from './process-faults.ts';
import { soakProperties } from './properties.ts';
import { soakRing } from './ring.ts';
import { soakSimulatedFaults } from './simulated-faults.ts';
import { soakYear } from './year.ts';

interface Search {
  readonly description: string;
  readonly options: string;
  /** Resolves with the exit code. */
  readonly run: (args: readonly string[]) => Promise<number>;
}

const searches: Readonly<Record<string, Search>> = {
  'simulated-faults': {
    description: 'simulate whole clusters with random faults, and check the safety invariants',
    options:
      '[--minutes N] [--count SEEDS] [--from SEED] [--jobs N] [--planted RULE] | --seed SEED [--planted RULE]',
    run: soakSimulatedFaults,
  },
  'index-replication': {
    description: 'simulate index nodes with random faults, and check that they lose no rows',
    options: '[--count SEEDS] [--from SEED] [--planted FAULT]',
    run: soakIndexReplication,
  },
  'control-api-model': {
    description: "model-check the control API's decisions in every reachable state of small clusters",
    options: '[--world NAME] [--most STATES]',
    run: soakControlApiModel,
  },
  ring: {
    description: 'check that rings do not replace live nodes under packet loss, pauses and CPU starvation',
    options:
      '[--hours NODE-HOURS] [--weather loss|pauses|starved] [--members 5,20,100] [--jobs N] [--from SEED]',
    run: soakRing,
  },
  'process-faults': {
    description: 'kill, pause and cut off real processes, and measure how they heal',
    options:
      '[--rounds N] [--kind follower|leader|both|majority|api-down|pause5|pause60|zombie|cut] [--jobs CLUSTERS] [--seed SEED]',
    run: soakProcessFaults,
  },
  interop: {
    description: 'exchange content with other BitTorrent clients in every combination, and compare the bytes',
    options: "[--only 'WORD WORD'] [--jobs N]",
    run: soakInterop,
  },
  'decoder-fuzzing': {
    description:
      'feed mutated input to each decoder of untrusted bytes, for N minutes of processor time each',
    options: '[--minutes N] [--decoder NAME]... [--seed SEED]',
    run: soakDecoderFuzzing,
  },
  'memory-attacks': {
    description: 'fill all memory limits of a real node at once, and check that it stays within its budget',
    options: '[--mebibytes BUDGET] [--seconds N]',
    run: soakMemoryAttacks,
  },
  year: {
    description: 'repeat a release, a healing and a restart of the control API, and check that nothing grows',
    options: '[--runner process|docker] [--rounds N]',
    run: soakYear,
  },
  agents: {
    description: 'run many programs on processes, and check that the memory of their agents becomes level',
    options: '[--nodes N] [--minutes N]',
    run: soakAgents,
  },
  api: {
    description:
      'fuzz the control API with Schemathesis, and check its responses against the OpenAPI document',
    options: '[--minutes N] [--seed SEED]',
    run: soakApi,
  },
  properties: {
    description:
      'run the property tests, the long simulations and the random kills at a large size, with random seeds',
    options: '[--rounds N] | --seed SEED',
    run: soakProperties,
  },
};

function help(): string {
  const lines = Object.entries(searches).map(
    ([name, { description, options }]) => `${name}\n  ${description}\n  ${options}`,
  );
  return `npm run soak -- NAME [OPTIONS]\n\n${lines.join('\n')}`;
}

// Child processes inherit this, so no search contacts a public host.
process.env.SKEP_OFFLINE = '1';

const [name = '--help', ...args] = process.argv.slice(2);
const search = Object.hasOwn(searches, name) ? searches[name] : undefined;
if (search === undefined || args.includes('--help')) {
  console.log(help());
  process.exitCode = search === undefined && name !== '--help' && name !== '-h' ? 2 : 0;
} else {
  process.exitCode = await search.run(args);
}
