/** The link that a run, a study or a hunt prints. The command's own process serves it, so nothing outlives it. */
import { readFileSync } from 'node:fs';
import { commandPage } from '@skep/control-api/pages';
import { formatAddress } from '@skep/host';
import type { Context } from '../../basics/context.ts';
import { newToken } from '../../basics/private-files.ts';
import { builtFile } from '../../basics/programs.ts';
import { until } from '../../basics/timing.ts';
import type { Runner } from '../../runners/interface/runner.ts';
import { watchRoutes } from './routes.ts';
import type { Watch } from './watch.ts';

const LAST_FETCH_MS = 2_000;

/** Serves the page during `work`, but only in a terminal. The link has a token, so logs must not get it. */
export async function withLink<T>(
  { host, output, interrupts }: Context,
  runner: Runner,
  watch: Watch,
  work: () => Promise<T>,
): Promise<T> {
  if (!output.isTerminal || runner.abilities.simulates) return work();
  const token = newToken();
  const page = commandPage(host.compute, readFileSync(builtFile('dashboard.html'), 'utf8'));
  const app = watchRoutes(host, watch, token, output.note).get('/', page);
  const server = await host.http.serve({ host: '127.0.0.1', port: 0 }, (request) => app.fetch(request));
  output.note(`Watch the ${watch.state.kind}: http://${formatAddress(server.local)}/#token=${token}`);
  try {
    return await work();
  } finally {
    // An error message may quote the scenario, which a viewer may not read.
    const reason = interrupts.signal.aborted ? 'It was interrupted.' : 'An error ended it. See the terminal.';
    watch.conclude({ verdict: 'inconclusive', reason });
    // A page closes its stream when it has fetched the results.
    const awaited = () => 'the open pages';
    const limits = {
      clock: host.clock,
      signal: interrupts.hurry,
      timeoutMs: LAST_FETCH_MS,
      everyMs: 20,
      awaited,
    };
    await until(limits, async () => watch.listeners.size === 0 || undefined).catch(() => undefined);
    await server.close();
  }
}
