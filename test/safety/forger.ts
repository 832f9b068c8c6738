import { fromHex, toHex } from '@skep/p2p-core/bytes';
import type { Compute } from '@skep/p2p-core/host';
import { headBytes, keyNameBytes, leader, tagBytes, textOf } from '../../sim/src/cluster/ring-datagrams.ts';

const suspicion = /l(\d+:[a-z]+-\d+)(i\d+e)(i\d+e)i1e\d+:[a-z]+-\d+i\d+ei\d+ee/g;
/** Of `STANDINGS`. */
const provenDead = 3;

/** Changes datagrams and signs them again. */
export class Forger {
  readonly #compute: Compute;
  readonly #keys: ReadonlySet<string>;
  readonly #byName = new Map<string, Uint8Array>();

  /** `keys`: all keys that the control API has sent so far, in hexadecimal. The set may grow. */
  constructor(compute: Compute, keys: ReadonlySet<string>) {
    this.#compute = compute;
    this.#keys = keys;
  }

  withLease(datagram: Uint8Array, leaseMs: number): Uint8Array {
    return this.#bent(datagram, (text) =>
      text.replace(
        leader,
        (shown, ...[, , , , left]) => `${shown.slice(0, -`i${left}ee`.length)}i${leaseMs}ee`,
      ),
    );
  }

  /** Whoever is said to be suspected is said to be dead. */
  withDeaths(datagram: Uint8Array): Uint8Array {
    return this.#bent(datagram, (text) => text.replace(suspicion, `l$1$2$3i${provenDead}ee`));
  }

  #bent(datagram: Uint8Array, bend: (text: string) => string): Uint8Array {
    const text = textOf(datagram);
    const bent = bend(text);
    if (bent === text) return datagram;
    const name = datagram.subarray(0, keyNameBytes);
    const key = this.#keyOf(toHex(name));
    if (key === undefined) return datagram;
    const body = new TextEncoder().encode(bent);
    const forged = new Uint8Array(headBytes + body.length);
    forged.set(name);
    forged.set(this.#compute.hmacSha256(key, body).subarray(0, tagBytes), keyNameBytes);
    forged.set(body, headBytes);
    return forged;
  }

  #keyOf(name: string): Uint8Array | undefined {
    if (!this.#byName.has(name)) {
      for (const text of this.#keys) {
        const key = fromHex(text)!;
        const start = this.#compute.hmacSha256(key, new Uint8Array(0)).subarray(0, keyNameBytes);
        this.#byName.set(toHex(start), key);
      }
    }
    return this.#byName.get(name);
  }
}
