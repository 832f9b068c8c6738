/**
 * Opens a private DHT to the internet, without letting it merge with the public one. Its members have private addresses, and a NAT
 * gives each a public one, as on EC2.
 *
 * Every other sender from the internet is a guest. Guests may ask and announce, and so find each other. They never enter the
 * routing table and get no query, so no lookup can leave the private DHT.
 */
import { type Address, reachOf } from '@skep/host';
import { TokenBucket } from '@skep/host/timing';
import type { Contact } from './contact.ts';
import { hostKeyOf } from './endpoint.ts';

export interface GuestOptions {
  /** Limits the answers to all guests together. The limits for each address alone would let forged senders multiply the traffic. */
  readonly bytesPerSecond: number;
}

/** The result of `reachOf` for an address on the internet. */
const INTERNET = 2;

export class Guests {
  /** The public address of each member, by its private one. */
  publicHosts: ReadonlyMap<string, string> = new Map();
  readonly #answers: TokenBucket;

  constructor({ bytesPerSecond }: GuestOptions, nowMs: number) {
    this.#answers = new TokenBucket({ perSecond: bytesPerSecond, burst: bytesPerSecond }, nowMs);
  }

  /** A private network may use a range of the internet, so its members are known by the table too. */
  has(host: string): boolean {
    return reachOf(host) === INTERNET && !this.publicHosts.has(host);
  }

  /** Counts an answer, and returns whether it is within the limit. */
  allowAnswer(bytes: number, nowMs: number): boolean {
    return this.#answers.trySpend(bytes, nowMs);
  }

  /** The addresses as a guest must see them. Private ones without a public address are left out. */
  publishAddresses(addresses: readonly Address[]): Address[] {
    return addresses.flatMap(({ host, port }) => {
      const publicHost = this.has(host) ? host : this.publicHosts.get(host);
      return publicHost === undefined ? [] : { host: publicHost, port };
    });
  }

  /** Like `publishAddresses`, for the nodes of the routing table. */
  publishContacts(contacts: readonly Contact[]): Contact[] {
    return contacts.flatMap(({ id, address: own }) =>
      this.publishAddresses([own]).map((address) => ({ id, address, hostKey: hostKeyOf(address.host) })),
    );
  }
}
