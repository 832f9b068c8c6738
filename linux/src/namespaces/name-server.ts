/** A name server for programs that do not read /etc/hosts. It knows only the nodes (RFC 1035). */
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import * as dns from 'dns-packet';

const DNS_PORT = 53;
const NO_SUCH_NAME = 3;

export class NameServer {
  /** Where it listens. */
  readonly address: string;
  #addresses: ReadonlyMap<string, string> = new Map();
  #given: ReadonlyMap<string, string> | undefined;

  constructor(address: string) {
    this.address = address;
  }

  /** Replaces all IPv4 addresses, by host name. All agents of a process pass the same map, so it is copied only once. */
  setNames(addresses: ReadonlyMap<string, string>): void {
    if (addresses === this.#given) return;
    this.#given = addresses;
    this.#addresses = new Map([...addresses].map(([name, address]) => [name.toLowerCase(), address]));
  }

  /** Answers until the returned socket closes. */
  async listen(port = DNS_PORT): Promise<Socket> {
    const socket = createSocket('udp4');
    socket.on('message', (query, sender) => {
      try {
        socket.send(this.#answer(dns.decode(query)), sender.port, sender.address, () => undefined);
      } catch {
        // The datagram is no query.
      }
    });
    await once(socket.bind(port, this.address), 'listening');
    return socket;
  }

  #answer({ id, questions }: dns.Packet): Buffer {
    const { name, type } = questions![0]!;
    const data = this.#addresses.get(name.toLowerCase());
    const flags = dns.AUTHORITATIVE_ANSWER | dns.RECURSION_DESIRED | dns.RECURSION_AVAILABLE;
    return dns.encode({
      type: 'response',
      id,
      flags: data === undefined ? flags | NO_SUCH_NAME : flags,
      questions,
      // A node can move, so nobody may keep the answer.
      answers: data !== undefined && type === 'A' ? [{ type, name, ttl: 0, data }] : [],
    });
  }
}
