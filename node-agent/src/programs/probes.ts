/** Asks a running program whether it is ready, and reads its Prometheus endpoint. */
import type { OwnValue, RunProgram } from '@skep/contract';
import { MAX_SCRAPE_BYTES } from '@skep/contract/cluster/copies';
import { MIN_VALUE_AGE_MS } from '@skep/contract/cluster/programs';
import { spelled } from '@skep/contract/cluster/special-numbers';
import { messageOf } from '@skep/contract/unknown-values';
import { HostError } from '@skep/host';
import { readAtMost } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import type { ProgramSpec } from '@skep/linux';
import { tryWithin } from '../basics/trial.ts';
import type { MachineContext } from '../ports/service.ts';
import { sumOfSeries } from './output.ts';

const HTTP_TIMEOUT_MS = 2_000;
const QUOTED_LENGTH = 200;
const COMMAND_TIMEOUT_MS = 10_000;

export interface ProbeTarget {
  readonly context: MachineContext;
  readonly command: RunProgram;
  /** The node's current IP address. */
  readonly address: string;
  /** Aborts when the start of the program ends. */
  readonly signal: AbortSignal;
  /** Returns a command with the variables and the folders of the program. */
  specOf(command: RunProgram['command']): ProgramSpec;
  /** Receives all values of a successful scrape. They replace the earlier ones. */
  onScraped(values: Record<string, OwnValue>): void;
}

type HttpTarget = Pick<ProbeTarget, 'context' | 'command' | 'address' | 'signal'>;

/** Says why the program is not ready, or returns undefined if it is. life.ts checks `ready.log` itself. */
export async function missingSign(target: ProbeTarget): Promise<string | undefined> {
  const { address: host } = target;
  const { tcp, http, command } = target.command.ready ?? {};
  const endpoint = target.command.scrape;
  if (tcp !== undefined && !(await accepts(target, tcp)))
    return `nothing listens at ${host}:${tcp}. It may be slow, or it does not listen at $SKEP_ADDRESS`;
  const response = http === undefined ? undefined : await get(target, http);
  if (response?.problem !== undefined) {
    const answer = response.answer?.trim() ? `. The answer was: ${response.answer.trim()}` : '';
    return `${host}${http} ${response.problem}, and Skep waits for 2xx${answer}`;
  }
  const problem = endpoint === undefined ? undefined : await scrape(target);
  if (problem !== undefined) return `Skep got no metrics: ${problem}. Check \`scrape\``;
  return command && problemOf(target, command);
}

/** Most servers publish metrics on 127.0.0.1. A node without its own network shares that address with all others. */
const scrapeHosts = ({ address }: HttpTarget) =>
  address.startsWith('127.') ? [address] : [address, '127.0.0.1'];

/** Says why the endpoint gave no metrics, or returns undefined. After a failure, the earlier values stay and get old. */
export async function scrape(target: ProbeTarget): Promise<string | undefined> {
  const { body, problem } = await fetchMetrics(target);
  if (body !== undefined) target.onScraped(await valuesIn(body, target));
  return problem;
}

/** Returns the text of the program's `scrape` endpoint, or the reason why there is none. */
export async function fetchMetrics(target: HttpTarget): Promise<{ body?: string; problem?: string }> {
  const endpoint = target.command.scrape!;
  const problems: string[] = [];
  for (const address of scrapeHosts(target)) {
    const { body, problem } = await get({ ...target, address }, endpoint, MIN_VALUE_AGE_MS);
    if (body !== undefined) return { body };
    problems.push(`${address}${endpoint} ${problem}`);
  }
  return { problem: problems.join(', and ') };
}

async function valuesIn(text: string, { context, command }: ProbeTarget): Promise<Record<string, OwnValue>> {
  const pause = () => sleep(context.host.clock, 0);
  const values: Record<string, OwnValue> = {};
  for (const [name, series] of Object.entries(command.metrics ?? {})) {
    const value = await sumOfSeries(text, series, pause);
    if (value !== undefined) values[name] = spelled(value);
  }
  return values;
}

async function problemOf(target: ProbeTarget, command: RunProgram['command']): Promise<string | undefined> {
  const { host, groupPrograms } = target.context;
  const probe = await groupPrograms!.start(target.specOf(command));
  // After a timeout, `stop` kills the command, which then has no exit code.
  await tryWithin(host.clock, COMMAND_TIMEOUT_MS, target.signal, () => probe.exited).catch(() => undefined);
  const { code } = await probe.stop();
  if (code === 0) return undefined;
  const ending = code === null ? 'did not end in time' : `ended with exit code ${code}`;
  const output = probe.output();
  const end = output.length > QUOTED_LENGTH ? output.slice(-QUOTED_LENGTH).replace(/^\S*\s|^/, '… ') : output;
  return `its ready command ${ending}. ${end}`.trim();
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

/** Requests a port and path of this machine. `problem` continues a sentence that begins with the address. */
async function get(
  { context, address, signal }: HttpTarget,
  portAndPath: string,
  timeoutMs = HTTP_TIMEOUT_MS,
): Promise<{ body?: string; problem?: string; answer?: string }> {
  try {
    const response = await context.host.http.fetch(`http://${address}${portAndPath}`, { signal, timeoutMs });
    const body = await readAtMost(response.body, MAX_SCRAPE_BYTES);
    if (!response.ok)
      return {
        problem: `answered with the status ${response.status}`,
        answer: new TextDecoder().decode(body?.subarray(0, 200)),
      };
    if (body === undefined) return { problem: `answered with more than ${MAX_SCRAPE_BYTES / 2 ** 20} MiB` };
    return { body: new TextDecoder().decode(body) };
  } catch (error) {
    if (error instanceof HostError && error.code === 'timeout')
      return { problem: `did not answer within ${timeoutMs / 1_000} s` };
    // The relay into a node's own network turns a refusal into a reset.
    if (error instanceof HostError && error.code === 'reset')
      return { problem: 'is closed, or has dropped the connection' };
    return { problem: `did not answer (${messageOf(error).replace(/\.$/, '')})` };
  }
}
