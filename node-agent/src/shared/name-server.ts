/** The name server of a cluster on processes, for programs with their own resolver. It knows only the nodes (RFC 1035). */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import * as dns from 'dns-packet';

const NO_SUCH_NAME = 3;

export class NameServer {
  /** Where it listens. */
  address = '';
  /** The lines of /etc/hosts on the two nodes that wrote theirs last. The newest come last. */
  readonly #hosts = new Map<string, string>();

  /** Takes the lines that the agent of `slot` has just written. */
  setHosts(slot: string, lines: string): void {
    this.#hosts.delete(slot);
    this.#hosts.set(slot, lines);
    if (this.#hosts.size > 2) this.#hosts.delete(this.#hosts.keys().next().value!);
  }

  /** Answers until the process ends. */
  async listen(address: string): Promise<void> {
    this.address = address;
    const socket = createSocket('udp4');
    socket.on('message', (query, sender) => {
      try {
        socket.send(this.#answer(dns.decode(query)), sender.port, sender.address, () => undefined);
      } catch {
        // The datagram is no query.
      }
    });
    await once(socket.bind(53, address), 'listening');
  }

  #answer({ id, questions }: dns.Packet): Buffer {
    const { name, type } = questions![0]!;
    const data = this.#addressOf(name.toLowerCase());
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

  /** A node behind a NAT does not know its public address, so the lines of another node come first. */
  #addressOf(name: string): string | undefined {
    const newestFirst = [...this.#hosts].reverse();
    if (newestFirst[0]?.[0].toLowerCase() === name) newestFirst.reverse();
    const lines = newestFirst.flatMap(([, text]) => text.toLowerCase().split('\n'));
    return lines.find((line) => line.endsWith(` ${name}`))?.split(' ')[0];
  }
}
