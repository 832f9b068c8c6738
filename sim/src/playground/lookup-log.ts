/** Records the DHT lookups of a simulated cluster. It only listens, so the run is the same without it. */
import type { AskedNode, RecordedLookup } from '@skep/contract/cluster/lookups';
import { formatAddress } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import type { AgentComponents } from '@skep/node-agent';
import type { FleetMachine } from '../cluster/fleet.ts';

type LookupWatcher = NonNullable<AgentComponents['watchLookup']>;

const MAX_LOOKUPS = 3_000;

export class LookupLog {
  readonly #now: () => number;
  readonly #lookups: RecordedLookup[] = [];
  /** By IP address. The spare addresses of attackers are missing. */
  readonly #slots = new Map<string, string>();

  constructor(now: () => number) {
    this.#now = now;
  }

  /** Returns the kept lookups with a higher number. */
  after(number: number): RecordedLookup[] {
    return this.#lookups.filter((lookup) => lookup.number > number);
  }

  /** Call it for each machine that boots. */
  watcherOf({ address: ownHost, ref: { slot } }: FleetMachine): LookupWatcher {
    this.#slots.set(ownHost, slot);
    return ({ method, target, keepsTokens = false }, ownId, known) => {
      if (method !== 'get_peers') return undefined;
      const about = { slot, ownId: toHex(ownId), key: toHex(target), isAnnounce: keepsTokens };
      const startMs = this.#now();
      // A lookup asks each address under only one id.
      const asked = new Map<string, AskedNode>();
      const namers = new Map<string, number | undefined>(
        known.map(({ address }) => [formatAddress(address), undefined]),
      );
      const found = new Set<string>();
      return {
        onAsked: (address, id) => {
          const key = formatAddress(address);
          const node = { slot: this.#slots.get(address.host), id: id && toHex(id), namedBy: namers.get(key) };
          if (!asked.has(key)) asked.set(key, { ...node, askedMs: this.#now() });
        },
        onAnswer: (address, { id, listed, peers: all }) => {
          const node = asked.get(formatAddress(address))!;
          const peers = all.filter(({ host }) => host !== ownHost);
          for (const peer of peers) found.add(formatAddress(peer));
          for (const key of listed.map((each) => formatAddress(each.address)))
            if (!namers.has(key)) namers.set(key, [...asked.values()].indexOf(node));
          node.id = toHex(id);
          node.answer ??= { atMs: this.#now(), nodes: listed.length, peers: peers.length };
        },
        onDone: (nearest) => {
          for (const { address } of nearest) asked.get(formatAddress(address))!.isNearest = true;
          const number = (this.#lookups.at(-1)?.number ?? 0) + 1;
          const result = { endMs: this.#now(), asked: [...asked.values()], peers: found.size };
          this.#lookups.push({ number, ...about, startMs, ...result });
          if (this.#lookups.length > MAX_LOOKUPS) this.#lookups.shift();
        },
      };
    };
  }
}
