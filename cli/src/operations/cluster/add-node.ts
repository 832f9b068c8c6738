/** The work of `skep nodes add`. */
import { obstacleAmong, programTimesOf, runnerAbilities } from '@skep/contract';
import { isRefused, obstacleNotes, refusalError } from '../../api/refusals.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, isTransient, notFoundError } from '../../basics/failure.ts';
import { until } from '../../basics/timing.ts';
import { type ClusterFlags, connectToCluster } from '../daemon/connect.ts';
import { requireReadyInTime, START_MS } from './up.ts';

export interface AddNodeFlags extends ClusterFlags {
  readonly group?: string;
  /** Milliseconds. */
  readonly timeout?: number;
}

/** Adds a slot, and waits until its node serves. Removes the slot again if the runner refuses its machine. */
export async function addNode(context: Context, flags: AddNodeFlags): Promise<void> {
  const { host, interrupts, output } = context;
  const { api, cluster } = await connectToCluster(context, flags);
  const { runner = '' } = await api.getSession({});
  const { startMs = START_MS } = runnerAbilities[runner] ?? {};
  const params = { cluster };
  const { spec } = await api.getCluster({ params });
  const { slot } = await api.addNode({ params, body: { group: flags.group } });
  const advice = `Check \`skep logs ${slot}\`, or remove it with \`skep nodes remove ${slot}\``;
  const showObstacle = obstacleNotes((text) => output.note(text));
  const wait = {
    clock: host.clock,
    signal: interrupts.signal,
    timeoutMs: flags.timeout ?? startMs + programTimesOf(spec).readyMs,
    everyMs: 500,
    awaited: () => `${slot} to start. ${advice}`,
  };
  let shownState = '';
  const serving = await until(wait, async () => {
    const nodes = await api
      .listNodes({ params })
      .catch((error) => (isTransient(error) ? undefined : Promise.reject(error)));
    if (nodes === undefined) return undefined;
    const node = nodes.find((each) => each.slot === slot);
    if (node === undefined) throw notFoundError(`${slot} was removed before it served. Add a node again.`);
    if (node.health === 'healthy') return node;
    requireReadyInTime(spec, node);
    if (isRefused(node)) {
      await api.removeNode({ params: { cluster, slot } });
      throw refusalError(node, ` Skep has removed ${slot}. Correct the cause, and run this command again.`);
    }
    if (node.program?.state === 'failed')
      throw new CliError('program-failed', exitCodes.failed, `The program of ${slot} failed. ${advice}.`);
    if (node.state !== shownState) output.note(`Waiting for ${slot} (${node.state})`);
    shownState = node.state;
    showObstacle(obstacleAmong([node]));
    return undefined;
  });
  output.result(serving);
  const votes = serving.moving === 'joining' ? " It can vote once it has the ring's configuration." : '';
  output.line(`${slot} is serving.${votes}`);
}
