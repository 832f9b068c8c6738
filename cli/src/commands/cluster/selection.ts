/** Reads faults and selectors as scenarios write them, and resolves them against a running cluster. */
import { type ApiClient, fileForm, nodeHint, scenarioIssues } from '@skep/contract';
import { yamlOptions } from '@skep/contract/yaml-options';
import { drawBySeed, lacksLeader, type Swarm } from '@skep/experiments/selectors';
import { sleep } from '@skep/p2p-core/timing';
import * as yaml from 'yaml';
import type * as z from 'zod';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';

/** Max time that a selector with `leader` waits for an election. */
const LEADER_TIMEOUT_MS = 30_000;
const LEADER_POLL_MS = 200;

/** Parses YAML or JSON in the file form of `schema`. `what` names it in errors. Throws `CliError`. */
export function parseInFileForm<S extends z.ZodType>(schema: S, text: string, what: string): z.output<S> {
  let value: unknown;
  try {
    value = yaml.parse(text, yamlOptions);
  } catch (error) {
    throw usageError(`The ${what} is neither YAML nor JSON: ${(error as Error).message.split('\n')[0]}`);
  }
  const parsed = fileForm(schema).safeParse(value);
  if (parsed.success) return parsed.data;
  const issues = scenarioIssues(parsed.error).map(({ path, message }) =>
    path.length > 0 ? `${path.join('.')}: ${message}` : message,
  );
  throw usageError(`Invalid ${what}. ${issues.join(' ')} Add --help for examples.`);
}

/** Returns the cluster's nodes and files, and new random choices. With `needsLeader`, waits for an election. */
export async function readSwarm(
  { host, interrupts }: Context,
  { api, cluster }: { api: ApiClient; cluster: string },
  needsLeader: boolean,
) {
  const params = { cluster };
  const giveUpAtMs = host.clock.now() + LEADER_TIMEOUT_MS;
  let view = await api.getCluster({ params });
  while (needsLeader && lacksLeader(view) && host.clock.now() < giveUpAtMs) {
    await sleep(host.clock, LEADER_POLL_MS, interrupts.signal);
    view = await api.getCluster({ params });
  }
  const files = (await api.listTorrents({ params })).map(({ seeds, leeches }) => ({
    seeders: seeds,
    leeches,
  }));
  const swarm: Swarm = { ...view, files };
  return { swarm, draw: drawBySeed(host.compute, String(host.random.float())) };
}

/** Throws `CliError` if the cluster has no such node. */
export function nodeNamed({ nodes, spec }: Pick<Swarm, 'nodes' | 'spec'>, slot: string) {
  const node = nodes.find((each) => each.slot === slot);
  if (node !== undefined) return node;
  const message = `${spec.name} has no slot ${slot}: ${nodeHint(spec)}. See \`skep nodes\`.`;
  throw new CliError('node-not-found', exitCodes.notFound, message);
}
