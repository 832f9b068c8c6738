/** Reads faults and selectors as scenarios write them, and resolves them against a running cluster. */
import {
  type ApiClient,
  ApiError,
  fileForm,
  type NodeSelector,
  nodeHint,
  resolveNodes,
  type Swarm,
  scenarioIssues,
  swarmWith,
  VacantRole,
} from '@skep/contract';
import { yamlOptions } from '@skep/contract/yaml-options';
import { toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import * as yaml from 'yaml';
import type * as z from 'zod';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';

const ELECTION_TIMEOUT_MS = 30_000;
const ELECTION_POLL_MS = 200;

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

/** Repeats `attempt` while no node has the role that its selector names, as during an election. */
export async function awaitingElection<T>(
  { host, interrupts }: Context,
  attempt: () => Promise<T>,
): Promise<T> {
  const giveUpAtMs = host.clock.now() + ELECTION_TIMEOUT_MS;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      const isVacant =
        error instanceof VacantRole || (error instanceof ApiError && error.problem?.code === 'role-vacant');
      if (!isVacant || host.clock.now() >= giveUpAtMs) throw error;
    }
    await sleep(host.clock, ELECTION_POLL_MS, interrupts.signal);
  }
}

/** Returns the cluster's nodes and files, and the selected slots. Rejects with `SelectorError`. */
export function selectNodes(
  context: Context,
  { api, cluster }: { api: ApiClient; cluster: string },
  selector: NodeSelector,
) {
  const params = { cluster };
  const draw = () => toHex(context.host.random.bytes(8));
  return awaitingElection(context, async () => {
    const swarm = swarmWith(await api.getCluster({ params }), await api.listTorrents({ params }));
    return { swarm, slots: resolveNodes(selector, swarm, draw, 'nodes') };
  });
}

/** Throws `CliError` if the cluster has no such node. */
export function nodeNamed({ nodes, spec }: Pick<Swarm, 'nodes' | 'spec'>, slot: string) {
  const node = nodes.find((each) => each.slot === slot);
  if (node !== undefined) return node;
  const message = `${spec.name} has no slot ${slot}: ${nodeHint(spec)}. See \`skep nodes\`.`;
  throw new CliError('node-not-found', exitCodes.notFound, message);
}
