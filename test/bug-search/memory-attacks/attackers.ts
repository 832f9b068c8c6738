/** Hostile peers that fill every memory limit of a node. Each has its own loopback address. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Address, type TcpConnection, withTransport } from '@skep/host';
import { createNodeHost, type NodeHost } from '@skep/host/node';
import {
  decodeMetadataMessage,
  encodeMetadataMessage,
} from '../../../p2p-core/src/torrent/extensions/ut-metadata.ts';
import { UtpSocket } from '../../../p2p-core/src/utp/socket.ts';
import { type BencodeDict, decodeBencode, encodeBencode } from '../../../p2p-core/src/wire/bencode.ts';
import {
  decodeMessage,
  encodeBlocks,
  encodeHandshake,
  encodeMessage,
  encodePieceHeader,
  HANDSHAKE_LENGTH,
  type PeerMessage,
} from '../../../p2p-core/src/wire/peer-messages.ts';
import { downloads, magnets, seeds } from './torrents.ts';

const emptyBlock = new Uint8Array(16_384);
const METADATA_PIECES = 610;
const RECONNECT_MS = 3_000;

/** Runs after the handshakes. It may return a listener for the node's messages. */
type Behaviour = (connection: TcpConnection) => ((message: PeerMessage) => void) | undefined;

/** Sends every block of a piece but the last. */
const withholdBlocks: Behaviour = (connection) => {
  connection.send(encodeMessage({ type: 'have-all' }));
  connection.send(encodeMessage({ type: 'unchoke' }));
  return (message) => {
    if (message.type !== 'request' || message.begin + message.length === downloads[0]!.pieceLength) return;
    connection.send(encodePieceHeader(message));
    connection.send(emptyBlock);
  };
};

/** Sends 10 MB of metadata, except for the last piece. */
const withholdMetadata: Behaviour = (connection) => {
  const totalSize = METADATA_PIECES * emptyBlock.length;
  const send = (id: number, payload: Uint8Array) =>
    connection.send(encodeMessage({ type: 'extended', id, payload }));
  send(0, encodeBencode({ m: { ut_metadata: 1 }, metadata_size: totalSize }));
  return (message) => {
    const request = message.type === 'extended' && message.id === 1 && decodeMetadataMessage(message.payload);
    if (!request || request.piece === METADATA_PIECES - 1) return;
    const answer = encodeMetadataMessage({ type: 'data', piece: request.piece, totalSize, data: emptyBlock });
    // Without the delay, this would take all of the node's time from the other attackers.
    setTimeout(() => send(1, answer), 100).unref();
  };
};

const claimPieces: Behaviour = (connection) =>
  void connection.send(encodeMessage({ type: 'bitfield', bits: new Uint8Array(62_500).fill(255) }));

/** Sends a message of about `bytes`, except for its last byte. */
function withholdLastByte(bytes: number): Behaviour {
  const unfinished = encodeMessage({ type: 'extended', id: 9, payload: new Uint8Array(bytes) }).subarray(
    0,
    -1,
  );
  return (connection) => void connection.send(unfinished);
}

/** Requests as many blocks as the node queues, and never reads them. */
const requestWithoutReading: Behaviour = (connection) => {
  connection.send(encodeMessage({ type: 'interested' }));
  return ({ type }) => {
    if (type !== 'unchoke') return;
    const block = (at: number) => ({ index: at % 4, begin: at * 256, length: emptyBlock.length });
    connection.send(
      encodeBlocks(
        'request',
        Array.from({ length: 2_048 }, (_, at) => block(at)),
      ),
    );
    connection.holdInput(true);
  };
};

/** Attackers reconnect whenever the node drops them, until `stop`. */
export class Attackers {
  readonly #victim: Address;
  readonly #hosts: NodeHost[] = [];
  readonly #connections = new Set<TcpConnection>();
  #isStopped = false;

  constructor(victim: Address) {
    this.#victim = victim;
  }

  async start(): Promise<void> {
    await this.#join(downloads, 150, withholdLastByte(250_000), 'utp');
    for (let count = 0; count < 80; count++) await this.#fillDht();
    await this.#join(downloads, 40, withholdBlocks);
    await this.#join(magnets, 14, withholdMetadata);
    await this.#join(seeds, 150, requestWithoutReading);
    await this.#join(magnets, 150, claimPieces);
    await this.#join(downloads, 270, withholdLastByte(250_000));
    // These messages are just too small to count towards the limit on unfinished messages.
    await this.#join([...downloads, ...seeds], 450, withholdLastByte(30_000));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const connection of this.#connections) connection.destroy();
    await Promise.all(this.#hosts.map((host) => host.close()));
  }

  #newHost(): { host: NodeHost; local: Address } {
    const ip = `127.${1 + (this.#hosts.length >> 7)}.${this.#hosts.length % 128}.1`;
    const host = createNodeHost({ outgoingHost: ip });
    this.#hosts.push(host);
    return { host, local: { host: ip, port: 0 } };
  }

  /** Spreads `count` attackers over the torrents. */
  async #join(
    torrents: readonly { infoHash: Uint8Array }[],
    count: number,
    behaviour: Behaviour,
    transport = 'tcp',
  ) {
    for (let at = 0; at < count; at++) {
      const { host, local } = this.#newHost();
      let { net } = host;
      if (transport === 'utp') {
        const udp = await net.bindUdp(local, (message, from) => utp.receive(message, from));
        const utp: UtpSocket = new UtpSocket(host, udp);
        net = withTransport(host, utp).net;
      }
      this.#connect(net, torrents[at % torrents.length]!.infoHash, behaviour);
      // The node drops connections if too many are in the handshake.
      if (at % 10 === 0) await sleep(30);
    }
  }

  #connect(net: NodeHost['net'], infoHash: Uint8Array, behaviour: Behaviour): void {
    if (this.#isStopped) return;
    const supports = { extensions: true, fast: true, dht: false };
    let isGreeted = false;
    let onMessage: ReturnType<Behaviour>;
    const connection = net.connectTcp(this.#victim, {
      onOpen: () => connection.send(encodeHandshake({ infoHash, peerId: randomBytes(20), supports })),
      onBytes: (view) => {
        const cursor = { offset: isGreeted ? 0 : HANDSHAKE_LENGTH };
        if (view.length < cursor.offset) return 0;
        if (!isGreeted) onMessage = behaviour(connection);
        isGreeted = true;
        for (let message = decodeMessage(view, cursor); message; message = decodeMessage(view, cursor)) {
          // The payload of a block follows, and no attacker needs it.
          if (message.type === 'piece') return view.length;
          onMessage?.(message);
        }
        return cursor.offset;
      },
      onEnd: () => connection.destroy(),
      onClose: () => {
        this.#connections.delete(connection);
        setTimeout(() => this.#connect(net, infoHash, behaviour), RECONNECT_MS).unref();
      },
    });
    this.#connections.add(connection);
  }

  /** Stores peers and items in the node's DHT, slowly enough for its rate limit. */
  async #fillDht(): Promise<void> {
    const { host, local } = this.#newHost();
    const id = randomBytes(20);
    const socket = await host.net.bindUdp(local, (message) => {
      const answer = (decodeBencode(message).value as BencodeDict).get('r') as BencodeDict | undefined;
      const token = answer?.get('token') as Uint8Array | undefined;
      if (token === undefined) return;
      for (let port = 1; port <= 20; port++)
        ask('announce_peer', { info_hash: randomBytes(20), port, token });
      ask('put', { token, v: randomBytes(990) });
    });
    const ask = (q: string, fields: object) =>
      socket.send(encodeBencode({ a: { id, ...fields }, q, t: 'aa', y: 'q' }), this.#victim);
    const round = () => {
      if (this.#isStopped) return;
      ask('get_peers', { info_hash: id });
      setTimeout(round, 500 + Math.random() * 500).unref();
    };
    round();
  }
}
