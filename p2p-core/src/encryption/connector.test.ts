import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import type { Address, Host, TcpConnection } from '@skep/host';
import { concatBytes, toHex } from '@skep/host/bytes';
import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { digests, isDone, LocalSwarm } from '../testing/local-swarm.ts';
import { Connector, type EncryptionPolicy, type Endpoint } from './connector.ts';
import { Rc4 } from './rc4.ts';

const swarm = new LocalSwarm();
const text = (value: string) => new TextEncoder().encode(value);

test('RC4 matches RFC 6229, in any steps', () => {
  const rc4 = new Rc4(Uint8Array.of(1, 2, 3, 4, 5));
  expect(toHex(rc4.apply(new Uint8Array(16)))).toBe('b2396305f03dc027ccc3524a0a1118a8');
  for (const length of [1, 1_000, 7]) rc4.apply(new Uint8Array(length));
  expect(toHex(rc4.apply(new Uint8Array(16)))).toBe('30abbcc7c20b01609f23ee2d5f6bb7df');
});

/** Listens on loopback until the test ends. */
async function listen(onSocket: (socket: Socket) => void): Promise<Address> {
  const server = createServer((socket) => onSocket(socket.on('error', () => {}))).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await new Promise((resolve) => server.once('listening', resolve));
  return { host: '127.0.0.1', port: (server.address() as { port: number }).port };
}

const forward = (socket: Socket, { host, port }: Address) =>
  socket.pipe(connect(port, host).on('error', () => {})).on('close', () => socket.destroy());

/** Starts a download through a relay that records what the seed sends. */
async function download(
  seedPolicy: EncryptionPolicy,
  leechPolicy: EncryptionPolicy,
  isFirstCallSilent = false,
) {
  const metainfo = await swarm.makeContent({ a: 3_000_001, b: 77 });
  const seed = await swarm.makeNode({ encryption: seedPolicy });
  await swarm.seed(seed, metainfo);
  const sent: Buffer[] = [];
  let calls = 0;
  const relay = await listen((socket) => {
    if (calls++ === 0 && isFirstCallSilent) socket.resume();
    else
      forward(socket, seed.listen)
        .on('data', (bytes: Buffer) => sent.push(bytes))
        .pipe(socket);
  });
  const leech = await swarm.makeNode({ encryption: leechPolicy });
  const contentRoot = join(swarm.scratch, 'copy');
  const torrent = await leech.add({ metainfo, contentRoot, mode: 'download', peers: [relay] });
  const content = await swarm.makeHost().files.read(join(swarm.scratch, 'seed/content/b'), 77);
  const finish = async () => {
    await torrent.waitFor(isDone);
    expect(await digests(metainfo, contentRoot)).toEqual(
      await digests(metainfo, join(swarm.scratch, 'seed')),
    );
    const wire = Buffer.concat(sent);
    return {
      showsContent: wire.includes(Buffer.from(content)),
      showsProtocol: wire.indexOf('BitTorrent') === 1,
    };
  };
  return { torrent, finish, sent };
}

test.each([
  ['require', 'require', false, false],
  ['require', 'prefer', false, false],
  ['prefer', 'require', false, false],
  ['prefer', 'prefer', true, false],
  ['prefer', 'off', true, true],
  ['off', 'prefer', true, true],
] as const)('a seed with %s serves a leech with %s', async (seed, leech, showsContent, showsProtocol) => {
  expect(await (await download(seed, leech)).finish()).toEqual({ showsContent, showsProtocol });
});

test.each([
  ['require', 'off'],
  ['off', 'require'],
] as const)('a seed with %s sends nothing to a leech with %s', { tags: ['slow'] }, async (seed, leech) => {
  const { torrent, sent } = await download(seed, leech);
  await torrent.waitFor(({ peers }) => Object.keys(peers.failed).length > 0);
  expect(sent).toEqual([]);
});

test('calls again without encryption if the peer stays silent', { tags: ['slow'] }, async () => {
  expect(await (await download('off', 'prefer', true)).finish()).toMatchObject({ showsProtocol: true });
});

/** One end of a connection in memory. The test decides how the bytes are cut. */
class End implements Endpoint {
  isClosed = false;
  received: Uint8Array = new Uint8Array();
  outgoing: Uint8Array = new Uint8Array();
  tcp!: TcpConnection;
  handler!: Pick<Endpoint, 'onBytes' | 'onOpen'>;
  #left: Uint8Array = new Uint8Array();
  readonly raw = {
    highWaterBytes: Infinity,
    queuedBytes: 0,
    destroy: () => this.close(),
    send: (bytes: Uint8Array) => (this.outgoing = concatBytes([this.outgoing, bytes])),
  } as unknown as TcpConnection;

  attach(tcp: TcpConnection): void {
    this.tcp = tcp;
  }

  onOpen(): void {
    this.tcp.send(text('twelve bytes'));
  }

  /** Consumes only whole groups of four bytes, so that some bytes are left over. */
  onBytes(view: Uint8Array): number {
    const length = view.length - (view.length % 4);
    this.received = concatBytes([this.received, view.subarray(0, length)]);
    return length;
  }

  close(): void {
    this.isClosed = true;
  }

  onClose(): void {}

  feed(bytes: Uint8Array): void {
    if (this.isClosed || bytes.length === 0) return;
    const view = concatBytes([this.#left, bytes]);
    this.#left = view.slice(this.handler.onBytes(view));
  }

  take(length: number): Uint8Array {
    const taken = this.outgoing.subarray(0, length);
    this.outgoing = this.outgoing.subarray(length);
    return taken;
  }
}

function pair(policy: EncryptionPolicy, wanted = 1) {
  const [caller, callee] = [new End(), new End()];
  const connectTcp: Host['net']['connectTcp'] = (_, handler) => {
    caller.handler = handler;
    return caller.raw;
  };
  const connector = new Connector({ ...swarm.makeHost(), net: { connectTcp } as Host['net'] }, policy);
  connector.serve(new Uint8Array(20).fill(1));
  callee.handler = connector.accept(callee.raw, callee);
  connector.connect({ host: '', port: 0 }, caller, new Uint8Array(20).fill(wanted), {});
  caller.handler.onOpen!();
  const run = (cuts: readonly number[]) => {
    for (let step = 0; caller.outgoing.length + callee.outgoing.length > 0; step++) {
      callee.feed(caller.take(cuts[step % cuts.length]!));
      caller.feed(callee.take(cuts[step % cuts.length]!));
    }
  };
  return { caller, callee, run };
}

test('the handshake works however the network cuts it', () => {
  const cuts = fc.array(fc.integer({ min: 1, max: 700 }), { minLength: 1 });
  fc.assert(
    fc.property(fc.constantFrom('prefer' as const, 'require' as const), cuts, (policy, sizes) => {
      const { caller, callee, run } = pair(policy);
      run(sizes);
      expect([caller.received, callee.received]).toEqual([text('twelve bytes'), text('twelve bytes')]);
    }),
    { numRuns: 40 },
  );
});

test('a caller that names an unknown torrent is disconnected', () => {
  const { callee, run } = pair('require', 2);
  run([100]);
  expect(callee).toMatchObject({ isClosed: true, received: new Uint8Array() });
});

test('junk ends a handshake within 700 bytes on both sides', () => {
  fc.assert(
    fc.property(fc.uint8Array({ minLength: 700, maxLength: 700 }), (junk) => {
      const { caller, callee } = pair('require');
      for (const end of [caller, callee]) end.feed(junk);
      expect([caller.isClosed, callee.isClosed]).toEqual([true, true]);
    }),
    { numRuns: 30 },
  );
});
