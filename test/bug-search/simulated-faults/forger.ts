import type { Compute } from '@skep/host';
import { fromHex, toHex } from '@skep/host/bytes';
import {
  HEADER_BYTES,
  KEY_NAME_BYTES,
  leader,
  TAG_BYTES,
  textOf,
} from '../../../sim/src/cluster/ring-datagrams.ts';

const suspicion = /l(\d+:[a-z]+-\d+)(i\d+e)(i\d+e)i1e\d+:[a-z]+-\d+i\d+ei\d+ee/g;
/** The wire value for a dead member: an index into the ring's `standings`. */
const PROVEN_DEAD = 3;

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
    return this.#rewritten(datagram, (text) =>
      text.replace(
        leader,
        (claim, ...[, , , , left]) => `${claim.slice(0, -`i${left}ee`.length)}i${leaseMs}ee`,
      ),
    );
  }

  /** Turns every suspicion in the datagram into a confirmed death. */
  withDeaths(datagram: Uint8Array): Uint8Array {
    return this.#rewritten(datagram, (text) => text.replace(suspicion, `l$1$2$3i${PROVEN_DEAD}ee`));
  }

  #rewritten(datagram: Uint8Array, rewrite: (text: string) => string): Uint8Array {
    const text = textOf(datagram);
    const rewritten = rewrite(text);
    if (rewritten === text) return datagram;
    const name = datagram.subarray(0, KEY_NAME_BYTES);
    const key = this.#keyOf(toHex(name));
    if (key === undefined) return datagram;
    const body = new TextEncoder().encode(rewritten);
    const forged = new Uint8Array(HEADER_BYTES + body.length);
    forged.set(name);
    forged.set(this.#compute.hmacSha256(key, body).subarray(0, TAG_BYTES), KEY_NAME_BYTES);
    forged.set(body, HEADER_BYTES);
    return forged;
  }

  #keyOf(name: string): Uint8Array | undefined {
    if (!this.#byName.has(name)) {
      for (const text of this.#keys) {
        const key = fromHex(text)!;
        const start = this.#compute.hmacSha256(key, new Uint8Array(0)).subarray(0, KEY_NAME_BYTES);
        this.#byName.set(toHex(start), key);
      }
    }
    return this.#byName.get(name);
  }
}
