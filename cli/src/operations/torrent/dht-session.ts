/** A short-lived, read-only DHT node for the commands that ask the DHT one thing. */
import { addressFamily, formatAddress } from '@skep/host';
import { createNode } from '@skep/p2p-core';
import type { Dht } from '@skep/p2p-core/discovery/dht';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, usageError } from '../../basics/failure.ts';
import { aborted } from '../../basics/timing.ts';
import { bootstrapNodes, dhtNodesFile, type NodeFlags } from './open-node.ts';
import { checkNames } from './torrent-source.ts';

export interface SessionFlags extends Pick<NodeFlags, 'dhtBootstrap' | 'json'> {
  readonly host?: string;
  /** In seconds, for the whole session. */
  /** Milliseconds. */
  readonly timeout: number;
}

/** Starts an operation of the DHT, and returns the function that cancels it. */
type Operation<T> = (done: (result: T) => void) => () => void;

export interface DhtSession {
  readonly dht: Dht;
  /** Resolves with undefined if the time runs out. Rejects with `CliError` if no node has answered by then. */
  attempt<T>(operation: Operation<T>): Promise<{ result: T } | undefined>;
  /** Like `attempt`, but also rejects if the time runs out. */
  run<T>(operation: Operation<T>): Promise<T>;
}

/** Joins the DHT, calls `use` and leaves again. */
export async function withDht<T>(
  context: Context,
  flags: SessionFlags,
  use: (session: DhtSession) => Promise<T>,
): Promise<T> {
  const { host, env, interrupts } = context;
  const bootstrap = bootstrapNodes(env, flags);
  if (bootstrap.length === 0)
    throw usageError('SKEP_OFFLINE disables the public DHT. Name a node with --dht-bootstrap.');
  checkNames(context, flags.dhtBootstrap, '--dht-bootstrap');
  const needsIpv6 = bootstrap.some((address) => addressFamily(address.host) === 6);
  const node = await createNode(
    { host },
    {
      listen: { host: flags.host ?? (needsIpv6 ? '::' : '0.0.0.0'), port: 0 },
      dht: { bootstrap, readOnly: true, nodesFile: dhtNodesFile(env, bootstrap) },
    },
  );
  const dht = node.dht!;
  const overdue = Promise.withResolvers<undefined>();
  const timer = host.clock.setTimer(flags.timeout, () => overdue.resolve(undefined));
  const attempt: DhtSession['attempt'] = async <R>(operation: Operation<R>) => {
    const end = Promise.withResolvers<{ result: R }>();
    const cancel = operation((result) => end.resolve({ result }));
    const outcome = await Promise.race([end.promise, overdue.promise, aborted(interrupts.signal)]);
    cancel();
    interrupts.signal.throwIfAborted();
    if (outcome || dht.stats().nodes > 0) return outcome || undefined;
    const tried = bootstrap.map(formatAddress).join(', ');
    const message = `No DHT node answered at ${tried}. Check --dht-bootstrap, and that your network allows UDP.`;
    throw new CliError('unreachable', exitCodes.unreachable, message);
  };
  const run: DhtSession['run'] = async (operation) => {
    const outcome = await attempt(operation);
    if (outcome !== undefined) return outcome.result;
    throw new CliError(
      'timeout',
      exitCodes.timeout,
      `The DHT did not finish within ${flags.timeout / 1_000} s. Increase --timeout.`,
    );
  };
  try {
    return await use({ dht, attempt, run });
  } finally {
    timer.cancel();
    await node.close();
  }
}
