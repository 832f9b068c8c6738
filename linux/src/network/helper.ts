/** Connects the agent to the network helper in its network namespace. */
import { getServers, lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, isIPv4, type Socket } from 'node:net';
import { networkInterfaces, release } from 'node:os';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { type KernelOptions, openKernelNetwork } from './kernel-network.ts';
import type { KernelTarget, Nat, NetworkHelper } from './target.ts';

/** The abstract Unix socket of skep-network-helper/__main__.py. */
const HELPER_SOCKET = '\0skep-network';
const RETRY_MS = 20;
const MAX_TRIES = 2_000;
const LOOK_UP_EVERY_MS = 30_000;

export interface HelperConnection extends NetworkHelper {
  close(): void;
}

export interface OwnNetwork {
  /** The node's IP address. */
  readonly address: string;
  /** A host name or an address. The kernel leaves the traffic with this host alone, and that with the name servers. */
  readonly exemptHost: string;
  /** More such hosts, which are looked up only once. On AWS, a VPC endpoint can lie between the nodes. */
  readonly services?: readonly string[] | undefined;
  readonly ranges?: KernelOptions['ranges'];
  readonly nat?: Nat | undefined;
}

/** Sets up the network of the node in which this process runs. Rejects if the helper or one of its tools fails. */
export async function connectKernel({
  address,
  exemptHost,
  services = [],
  ranges,
  nat,
}: OwnNetwork): Promise<KernelTarget> {
  const helper = await connectHelper();
  const exempt = await Promise.all([exemptHost, ...services].map(addressesOf));
  const kernel = await openKernelNetwork(helper, {
    system: systemFacts(),
    address,
    device: deviceOf(address),
    exemptHosts: [...new Set(['127.0.0.1', ...exempt.flat(), ...getServers().filter(isIPv4)])],
    ranges,
    nat,
  });
  // On AWS, a new control API has a new address. A topology could drop its packets, and no command could change that.
  const exemptAgain = async () => kernel.exempt(await addressesOf(exemptHost));
  // `kernel.lost` reports a failure.
  setInterval(() => exemptAgain().catch(() => undefined), LOOK_UP_EVERY_MS).unref();
  return kernel;
}

async function addressesOf(host: string): Promise<string[]> {
  const found = await lookup(host, { all: true, family: 4 }).catch(() => []);
  return found.map(({ address }) => address);
}

/** The kernel's version and its algorithm for TCP. */
export function systemFacts(): KernelOptions['system'] {
  const congestionControl = readFileSync('/proc/sys/net/ipv4/tcp_congestion_control', 'utf8').trim();
  return { release: release(), congestionControl };
}

/** The network device with this address. Node omits a device until it has a carrier, which a new `eth0` may lack. */
function deviceOf(host: string): string {
  const devices = Object.entries(networkInterfaces());
  return devices.find(([, addresses]) => addresses?.some(({ address }) => address === host))?.[0] ?? 'eth0';
}

/**
 * Opens a connection to the helper. A shared helper has `agentsPid` in its name.
 * In a container, the helper starts at the same time as the agent, so this waits for it. Rejects after 40 s.
 */
export async function connectHelper(agentsPid?: number): Promise<HelperConnection> {
  for (let tries = 0; tries < MAX_TRIES; tries++) {
    const socket = connect(agentsPid === undefined ? HELPER_SOCKET : `${HELPER_SOCKET}-${agentsPid}`);
    try {
      await once(socket, 'connect');
      return helperAt(socket);
    } catch {
      await setTimeout(RETRY_MS);
    }
  }
  throw new Error('The network helper did not start. Run `skep doctor`.');
}

function helperAt(socket: Socket): HelperConnection {
  const ended = new Error('The network helper has ended.');
  const lines = createInterface({ input: socket }).on('error', () => undefined);
  const answers = lines[Symbol.asyncIterator]();
  return {
    lost: new Promise((resolve) => socket.on('error', () => undefined).once('close', () => resolve(ended))),
    close: () => socket.end(),
    async ask(request) {
      if (!socket.writable) throw ended;
      socket.write(`${JSON.stringify(request)}\n`);
      const { done, value } = await answers.next();
      if (done) throw ended;
      const answer = JSON.parse(value);
      if (answer.error !== undefined) throw new Error(answer.error);
      return answer;
    },
  };
}
