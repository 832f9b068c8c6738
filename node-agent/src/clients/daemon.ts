/** Shared steps of the adapters whose client is a program with an HTTP API. */

import type { Host } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import type { Program } from '@skep/linux';
import type { ClientSetup } from './client.ts';
import { isOwnPort } from './port-owner.ts';

const START_LIMIT_MS = 60_000;
const RETRY_MS = 200;

export interface Daemon {
  readonly command: string;
  readonly args: readonly string[];
  /** Texts by path, relative to the client's directory. The API's secret belongs here, not in `args`. */
  readonly files: Readonly<Record<string, string>>;
  /** The port of the API, from `chooseApi`. */
  readonly port: number;
  /** Asks the API for the client's version. */
  readonly version: () => Promise<string>;
}

/** Chooses a free loopback port and a random password for a client's API. */
export async function chooseApi(host: Host): Promise<{ url: string; port: number; secret: string }> {
  const server = await host.http.serve({ host: '127.0.0.1', port: 0 }, () => new Response());
  const { port } = server.local;
  await server.close();
  return { url: `http://127.0.0.1:${port}`, port, secret: toHex(host.random.bytes(24)) };
}

/** Starts the program and returns its version. Rejects if the API does not respond within a minute. */
export async function startDaemon(
  setup: ClientSetup,
  { command, args, files, port, version }: Daemon,
): Promise<string> {
  const { host, directory, signal } = setup;
  for (const [path, text] of Object.entries(files)) {
    await host.files.writeAtomic(`${directory}/${path}`, new TextEncoder().encode(text));
  }
  const program = await setup.programs.start({ command, args, directory });
  signal.addEventListener('abort', () => void program.stop());
  void describeExit(command, program).then((message) => setup.onFailure(new Error(message)));
  const giveUpAtMs = host.clock.now() + START_LIMIT_MS;
  for (;;) {
    await sleep(host.clock, RETRY_MS, signal);
    try {
      // Another user may have taken the port since `chooseApi`. The password would let it run programs as us.
      if (!(await isOwnPort(host.files, port))) throw new Error(`it does not listen at port ${port}`);
      return await version();
    } catch (error) {
      if (host.clock.now() > giveUpAtMs) throw new Error(`The API of ${command} does not respond: ${error}`);
    }
  }
}

/** Waits for the program's exit and describes it, with the last output. */
export async function describeExit(name: string, program: Program): Promise<string> {
  const { code, signal } = await program.exited;
  return `${name} ended with ${signal ?? `exit code ${code}`}. ${program.output().slice(-300)}`.trim();
}

/** Returns the body of a response. Rejects if its status is an error. */
export async function bodyOf(response: Response): Promise<string> {
  const body = await response.text();
  if (!response.ok) throw new Error(`The client's API returned ${response.status}: ${body.slice(0, 200)}`);
  return body;
}
