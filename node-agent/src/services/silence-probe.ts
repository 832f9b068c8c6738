/**
 * Checks whether machines that stopped reporting are really gone. Reports use TCP, which stalls for many seconds
 * on a lossy network. A bootstrap node therefore pings each such machine's DHT port over UDP. For a machine behind
 * a NAT or without a lasting address, a heartbeat (see heartbeats.ts) counts as the response.
 *
 * The pings have their own socket. The node's DHT limits its pending queries, so it would drop pings when many
 * machines are silent. It would also evict living nodes from its routing table after a few lost pings.
 */
import type { Command, MachineId } from '@skep/contract';
import { formatMachineId } from '@skep/contract/cluster/identity';
import { type Address, formatAddress, type Host, type Timer, type UdpSocket } from '@skep/host';
import type { SlotDeath } from '@skep/p2p-core/ring';
import { encodeBencode } from '@skep/p2p-core/wire';

type SilentMachine = NonNullable<Extract<Command, { kind: 'apply-deaths' }>['silent']>[number];

export interface SilenceProbeOptions {
  readonly clusterUid: string;
  readonly local: Pick<Address, 'host'>;
  readonly heartbeatPort: number;
  readonly graceMs: number;
  readonly orphanMs: number;
  /** Called when the result of `deaths` may have changed. */
  readonly onChange: () => void;
}

interface Suspect {
  readonly machine: MachineId;
  readonly address: Address | undefined;
  /** Time of the machine's last report. */
  readonly sinceMs: number;
  /** Counts pings instead of time, so that a pause of this node does not count against the machine. */
  pingsLeft: number;
  isConfirmed: boolean;
}

export const PING_INTERVAL_MS = 100;
/** At 20 % loss in each direction, a living machine misses this many pings about once in a million checks. */
const MIN_PINGS = 15;
/** A DHT ping (BEP 5). `ro` keeps the sender out of the receiver's routing table (BEP 43). */
const ping = encodeBencode({ t: 'sp', y: 'q', q: 'ping', ro: 1, a: { id: new Uint8Array(20) } });

/** A heartbeat names the cluster too, because a node of another cluster may have had the receiver's address. */
export function heartbeatOf(clusterUid: string, machine: MachineId): string {
  return `${clusterUid}/${formatMachineId(machine)}`;
}

export class SilenceProbe {
  readonly #host: Host;
  readonly #options: SilenceProbeOptions;
  #suspects = new Map<string, Suspect>();
  /** The addresses that have responded, and the machines that have sent a heartbeat, since the last round of pings. */
  readonly #responded = new Set<string>();
  #socket: UdpSocket | undefined;
  #heartbeats: UdpSocket | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(host: Host, options: SilenceProbeOptions) {
    this.#host = host;
    this.#options = options;
  }

  /**
   * Replaces the list of silent machines. A machine without an address or heartbeats needs no check. Rejects with HostError if
   * it cannot open a socket.
   */
  async watch(silent: readonly SilentMachine[]): Promise<void> {
    const { clock, net } = this.#host;
    const before = this.#suspects;
    this.#suspects = new Map();
    for (const { machine, address, byHeartbeat, silentMs } of silent) {
      const name = heartbeatOf(this.#options.clusterUid, machine);
      const progress = before.get(name) ?? { pingsLeft: MIN_PINGS, isConfirmed: !address && !byHeartbeat };
      this.#suspects.set(name, { ...progress, machine, address, sinceMs: clock.now() - silentMs });
    }
    this.#options.onChange();
    if (this.#unconfirmed().length === 0) return;
    this.#socket ??= await net.bindUdp({ host: this.#options.local.host, port: 0 }, (_message, from) => {
      if (this.#timer !== undefined) this.#responded.add(formatAddress(from));
    });
    if (silent.some(({ byHeartbeat }) => byHeartbeat)) {
      const { local, heartbeatPort } = this.#options;
      this.#heartbeats ??= await net.bindUdp({ host: local.host, port: heartbeatPort }, (message) => {
        const name = new TextDecoder().decode(message);
        if (this.#suspects.get(name)?.isConfirmed === false) this.#responded.add(name);
      });
    }
    if (this.#isClosed) this.close();
    else if (this.#timer === undefined) this.#pingRound();
  }

  /** The silent machines that have also failed the check. */
  deaths(): SlotDeath[] {
    const now = this.#host.clock.now();
    const reason = 'no reports reach the control API';
    return [...this.#suspects.values()]
      .filter(({ isConfirmed }) => isConfirmed)
      .map(({ machine, sinceMs }) => ({ ...machine, reason, cause: 'silence', silentMs: now - sinceMs }));
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#socket?.close();
    this.#heartbeats?.close();
  }

  #unconfirmed(): Suspect[] {
    return [...this.#suspects.values()].filter(({ isConfirmed }) => !isConfirmed);
  }

  #pingRound(): void {
    const { clock } = this.#host;
    const { clusterUid, graceMs, orphanMs, onChange } = this.#options;
    const suspects = this.#unconfirmed();
    for (const suspect of suspects) {
      const { address, machine } = suspect;
      // A response is a sign of life, so the machine gets a whole new grace period.
      if (
        (address && this.#responded.has(formatAddress(address))) ||
        this.#responded.has(heartbeatOf(clusterUid, machine))
      )
        suspect.pingsLeft = Math.max(MIN_PINGS, graceMs / PING_INTERVAL_MS);
      // An agent without contact exits after `orphanMs`. Later responses come from a stuck agent or a stranger.
      suspect.isConfirmed = suspect.pingsLeft <= 0 || clock.now() - suspect.sinceMs >= orphanMs;
      suspect.pingsLeft -= 1;
      if (address && !suspect.isConfirmed) this.#socket?.send(ping, address);
    }
    this.#responded.clear();
    this.#timer = suspects.length > 0 ? clock.setTimer(PING_INTERVAL_MS, () => this.#pingRound()) : undefined;
    if (suspects.some(({ isConfirmed }) => isConfirmed)) onChange();
  }
}
