/** Asks a running program whether it is ready, and reads its Prometheus endpoint. */
import type { RunProgram } from '@skep/contract';
import { readAtMost } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import type { ProgramSpec } from '@skep/linux';
import { tryWithin } from '../basics/trial.ts';
import type { MachineContext } from '../ports/service.ts';
import { sumOfSeries } from './output.ts';

const HTTP_TIMEOUT_MS = 2_000;
const COMMAND_TIMEOUT_MS = 10_000;
const MAX_SCRAPE_BYTES = 8 * 2 ** 20;

export interface ProbeTarget {
  readonly context: MachineContext;
  readonly command: RunProgram;
  /** The node's current IP address. */
  readonly address: string;
  /** Aborts when the start of the program ends. */
  readonly signal: AbortSignal;
  /** Returns a command with the variables and the folders of the program. */
  specOf(command: RunProgram['command']): ProgramSpec;
  /** Receives all scraped values. They replace the earlier ones. */
  onScraped(values: Record<string, number>): void;
}

/** Says why the program is not ready, or returns undefined if it is. life.ts checks `ready.log` itself. */
export async function missingSign(target: ProbeTarget): Promise<string | undefined> {
  const { address: host } = target;
  const { tcp, http, command } = target.command.ready ?? {};
  const endpoint = target.command.scrape;
  if (tcp !== undefined && !(await accepts(target, tcp)))
    return `nothing listens at ${host}:${tcp}. Make it listen at $SKEP_ADDRESS`;
  const answer = http === undefined ? undefined : await get(target, http);
  if (answer !== undefined && answer.body === undefined)
    return `${host}${http} ${answer.status === undefined ? 'did not answer' : `answered with the status ${answer.status}`}, and Skep waits for 2xx`;
  if (endpoint !== undefined && !(await scrape(target)))
    return `${scrapeHosts(target)
      .map((each) => each + endpoint)
      .join(' and ')} served no metrics. Check \`scrape\``;
  return command && problemOf(target, command);
}

/** Most servers publish metrics on 127.0.0.1. A node without its own network shares that address with all others. */
const scrapeHosts = ({ address }: ProbeTarget) =>
  address.startsWith('127.') ? [address] : [address, '127.0.0.1'];

/** Returns false if the endpoint did not answer. Its metrics then have no value, because an old one would mislead. */
export async function scrape(target: ProbeTarget): Promise<boolean> {
  let text: string | undefined;
  for (const address of scrapeHosts(target))
    text ??= (await get({ ...target, address }, target.command.scrape!)).body;
  const pause = () => sleep(target.context.host.clock, 0);
  const values: Record<string, number> = {};
  for (const [name, series] of Object.entries(target.command.metrics ?? {})) {
    const value = text === undefined ? undefined : await sumOfSeries(text, series, pause);
    if (value !== undefined) values[name] = value;
  }
  target.onScraped(values);
  return text !== undefined;
}

async function problemOf(target: ProbeTarget, command: RunProgram['command']): Promise<string | undefined> {
  const { host, groupPrograms } = target.context;
  const probe = await groupPrograms!.start(target.specOf(command));
  // After a timeout, `stop` kills the command, which then has no exit code.
  await tryWithin(host.clock, COMMAND_TIMEOUT_MS, target.signal, () => probe.exited).catch(() => undefined);
  const { code } = await probe.stop();
  if (code === 0) return undefined;
  const ending = code === null ? 'did not end in time' : `ended with exit code ${code}`;
  return `its ready command ${ending}. ${probe.output().slice(-200)}`.trim();
}

function accepts({ context, address }: ProbeTarget, port: number): Promise<boolean> {
  if (context.accepts !== undefined) return context.accepts({ host: address, port });
  return new Promise((resolve) => {
    const connection = context.host.net.connectTcp(
      { host: address, port },
      {
        onOpen: () => {
          resolve(true);
          connection.destroy();
        },
        onBytes: (view) => view.length,
        onClose: () => resolve(false),
      },
    );
  });
}

/** Requests a port and path of this machine. `body` is absent after any error, and `status` if nothing answered. */
async function get(
  { context, address, signal }: ProbeTarget,
  portAndPath: string,
): Promise<{ status?: number; body?: string | undefined }> {
  try {
    const url = `http://${address}${portAndPath}`;
    const response = await context.host.http.fetch(url, { signal, timeoutMs: HTTP_TIMEOUT_MS });
    const body = await readAtMost(response.body, MAX_SCRAPE_BYTES);
    return {
      status: response.status,
      body: response.ok ? body && new TextDecoder().decode(body) : undefined,
    };
  } catch {
    return {};
  }
}
