/** Compliance tests for the data path: sending blocks, receiving pieces, hashing and storing them. */
import { describe, expect } from 'vitest';
import { concatBytes } from '../bytes.ts';
import type { Content, ContentLayout, OutgoingBlock, PieceBuffer } from '../host.ts';
import { codeOf, connectPair, Probe, pattern, pause, sameBytes } from './probe.ts';
import type { HostWorld, Machine, WorldTest } from './world.ts';

const BLOCK = 16_384;
const HEADER = 13;

/** No boundary between these files is aligned with a block. */
const files = [
  { path: 'a', length: 70_001 },
  { path: 'sub/empty', length: 0 },
  { path: 'sub/b', length: 1 },
  { path: 'c', length: 129_999 },
];
const LENGTH = 200_001;

async function seed(machine: Machine, bytes: Uint8Array): Promise<Content> {
  const root = `${machine.scratch}/seed`;
  let at = 0;
  for (const file of files) {
    await machine.host.files.writeAtomic(`${root}/${file.path}`, bytes.slice(at, at + file.length));
    at += file.length;
  }
  return machine.host.payload.openContent({ root, files: files, readOnly: true });
}

async function emptyLayout(machine: Machine): Promise<ContentLayout> {
  const root = `${machine.scratch}/leech`;
  await machine.host.files.makeDirectory(root);
  return { root, files: files };
}

function blocksOf(offset: number, length: number): OutgoingBlock[] {
  const blocks: OutgoingBlock[] = [];
  for (let at = 0; at < length; at += BLOCK)
    blocks.push({
      header: new Uint8Array(HEADER).fill(0xee),
      offset: offset + at,
      length: Math.min(BLOCK, length - at),
    });
  return blocks;
}

/** A handler that reads header, payload, header, payload… into `piece` until it is full. */
class PieceReceiver extends Probe {
  readonly piece: PieceBuffer;
  filled = 0;
  constructor(piece: PieceBuffer) {
    super();
    this.piece = piece;
    this.consume = (view) => {
      if (this.filled >= piece.length) return view.length;
      if (view.length < HEADER) return 0;
      const length = Math.min(BLOCK, piece.length - this.filled);
      this.connection.receivePayload(length, piece, this.filled);
      this.filled += length;
      return HEADER;
    };
  }
}

/** Sends a range of `content` from the first machine into a piece buffer on the second. */
async function transfer(
  world: HostWorld,
  content: Content,
  offset: number,
  length: number,
): Promise<PieceBuffer> {
  const piece = world.machines[1].host.payload.allocatePiece(length);
  const receiver = new PieceReceiver(piece);
  const { server } = await connectPair(world, receiver);
  const blocks = blocksOf(offset, length);
  server.connection.sendBlocks(content, blocks);
  await receiver.until(() => receiver.calls.filter((call) => call === 'payload').length === blocks.length);
  receiver.connection.close();
  return piece;
}

export function describeDataPath(stream: string, test: WorldTest): void {
  describe(`Payload over ${stream}`, () => {
    test('pieces are sent, verified and stored, and read back unchanged', async (world) => {
      const [first, second] = world.machines;
      const bytes = pattern(LENGTH);
      const from = await seed(first, bytes);
      const layout = await emptyLayout(second);
      const to = await second.host.payload.openContent(layout);
      expect([from.length, to.length]).toEqual([LENGTH, LENGTH]);
      expect(await second.host.files.list(layout.root)).toEqual([]);
      // Three pieces, the middle one first and the last one short.
      for (const [offset, length] of [
        [65_536, 65_536],
        [0, 65_536],
        [131_072, LENGTH - 131_072],
      ] as const) {
        const expected = await from.hashRange(offset, length, 'sha1');
        expect(expected).toEqual(first.host.compute.hash('sha1', bytes.slice(offset, offset + length)));
        const piece = await transfer(world, from, offset, length);
        expect(piece.length).toBe(length);
        expect(await to.storePiece(piece, offset, 'sha1', expected)).toBe('stored');
        piece.release();
        expect(await to.hashRange(offset, length, 'sha1')).toEqual(expected);
      }
      await to.createFiles();
      await to.sync();
      expect(await to.hashRange(0, LENGTH, 'sha256')).toEqual(second.host.compute.hash('sha256', bytes));
      let at = 0;
      for (const file of files) {
        const read = await second.host.files.read(`${layout.root}/${file.path}`, LENGTH);
        expect(sameBytes(read, bytes.slice(at, at + file.length))).toBe(true);
        at += file.length;
      }
      await Promise.all([from.close(), to.close()]);
    });

    test('a piece with the wrong hash is reported as corrupt and not written', async (world) => {
      const [first, second] = world.machines;
      const from = await seed(first, pattern(LENGTH));
      const layout = await emptyLayout(second);
      const to = await second.host.payload.openContent(layout);
      const piece = await transfer(world, from, 0, 32_768);
      expect(await to.storePiece(piece, 0, 'sha1', new Uint8Array(20))).toBe('corrupt');
      piece.release();
      expect(await second.host.files.list(layout.root)).toEqual([]);
      await Promise.all([from.close(), to.close()]);
    });

    test('send and sendBlocks produce one byte stream in call order', async (world) => {
      const bytes = pattern(LENGTH);
      const from = await seed(world.machines[0], bytes);
      const { client, server } = await connectPair(world);
      const expected: Uint8Array[] = [];
      for (let turn = 0; turn < 20; turn++) {
        const word = Uint8Array.of(turn, turn, turn);
        const blocks = [turn * 9_000, turn * 9_000 + 5_000, turn].map((offset, index) => ({
          header: Uint8Array.of(0xaa, index),
          offset,
          length: [5_000, 12_345, 0][index]!,
        }));
        server.connection.send(word);
        server.connection.sendBlocks(from, blocks);
        expected.push(word.slice());
        for (const { header, offset, length } of blocks)
          expected.push(header.slice(), bytes.slice(offset, offset + length));
      }
      expect(server.connection.queuedBytes).toBeGreaterThan(0);
      server.connection.close();
      await client.until(() => client.closed);
      const total = expected.reduce((sum, part) => sum + part.length, 0);
      const whole = new Uint8Array(total);
      let at = 0;
      for (const part of expected) {
        whole.set(part, at);
        at += part.length;
      }
      expect(client.received).toHaveLength(total);
      expect(sameBytes(client.received, whole)).toBe(true);
      expect(client.closeError).toBeUndefined();
      await from.close();
    });

    test('payload bypasses onBytes, but later bytes of the same packet do not', async (world) => {
      const client = new Probe();
      const { server } = await connectPair(world, client);
      const piece = world.machines[1].host.payload.allocatePiece(10);
      const shown: number[][] = [];
      client.consume = (view) => {
        shown.push([...view]);
        if (shown.length === 1) {
          client.connection.receivePayload(5, piece, 2);
          return 1;
        }
        if (shown.length === 2) {
          client.connection.receivePayload(3, undefined, 0);
          return 1;
        }
        return view.length;
      };
      server.connection.send(Uint8Array.of(1, 9, 9, 9, 9, 9, 2, 8, 8, 8, 3, 4));
      server.connection.close();
      await client.until(() => client.closed);
      expect(client.calls).toEqual(['open', 'payload', 'payload', 'close']);
      expect([...client.received]).toEqual([1, 2, 3, 4]);
      expect(shown.at(-1)?.at(-1)).toBe(4);
      piece.release();
    });

    test('a released piece discards further payload; releasing twice is harmless', async (world) => {
      const client = new Probe();
      const { server } = await connectPair(world, client);
      const piece = world.machines[1].host.payload.allocatePiece(100_000);
      client.consume = (view) => {
        if (client.received.length > 0) return view.length;
        client.connection.receivePayload(100_000, piece, 0);
        piece.release();
        return 1;
      };
      server.connection.send(Uint8Array.of(1));
      server.connection.send(pattern(100_000));
      server.connection.send(Uint8Array.of(2));
      await client.until(() => client.received.length === 2);
      expect(client.calls).toEqual(['open', 'payload']);
      piece.release();
    });

    test('payload that overflows its piece throws and closes the connection', async (world) => {
      const client = new Probe();
      const { server } = await connectPair(world, client);
      const piece = world.machines[1].host.payload.allocatePiece(10);
      client.consume = () => {
        client.connection.receivePayload(5, piece, 6);
        return 1;
      };
      server.connection.send(pattern(20));
      await client.until(() => client.closed);
      expect(world.uncaught.splice(0)).toMatchObject([{ name: 'RangeError' }]);
      piece.release();
    });

    test('onPayload is not called if the connection closes in the middle of a payload', async (world) => {
      const client = new Probe();
      const { server } = await connectPair(world, client);
      const piece = world.machines[1].host.payload.allocatePiece(1_000);
      client.consume = () => {
        client.connection.receivePayload(1_000, piece, 0);
        return 1;
      };
      server.connection.send(pattern(500));
      server.connection.close();
      await client.until(() => client.closed);
      expect(client.calls).toEqual(['open', 'close']);
      piece.release();
    });

    test('an unreadable block calls onReadError and then closes the connection', async (world) => {
      const [first] = world.machines;
      const content = await first.host.payload.openContent(await emptyLayout(first));
      const { client, server } = await connectPair(world);
      server.connection.sendBlocks(content, blocksOf(0, 32_768));
      await server.until(() => server.closed);
      await client.until(() => client.closed);
      expect(server.calls).toEqual(['open', 'read-error', 'close']);
      expect(server.readError?.code).toBe('not-found');
      await content.close();
    });

    test('blocks above the high-water mark arrive in order after the receiver resumes its input', async (world) => {
      const from = await seed(world.machines[0], pattern(LENGTH));
      const { client, server } = await connectPair(world);
      const rounds = Math.ceil((3 * server.connection.highWaterBytes) / LENGTH);
      client.consume = () => {
        client.connection.receivePayload(LENGTH, undefined, 0);
        return 1;
      };
      client.connection.holdInput(true);
      for (let round = 0; round < rounds; round++)
        server.connection.sendBlocks(from, [{ header: Uint8Array.of(round), offset: 0, length: LENGTH }]);
      await pause(world, 20);
      expect(client.received).toHaveLength(0);
      client.connection.holdInput(false);
      await server.until(() => server.calls.includes('drain'));
      await client.until(() => client.calls.filter((call) => call === 'payload').length === rounds);
      expect([...client.received]).toEqual([...Array(rounds).keys()]);
      await from.close();
    });
  });
}

export function describePayload(test: WorldTest): void {
  describe('Payload', () => {
    test('storePiece verifies a piece by SHA-256', async (world) => {
      const [machine] = world.machines;
      const { payload, compute } = machine.host;
      const content = await payload.openContent(await emptyLayout(machine));
      const piece = payload.allocatePiece(100);
      payload.fillPiece(piece, 0, pattern(100));
      const digest = compute.hash('sha256', pattern(100));
      expect(await content.storePiece(piece, 0, 'sha256', digest.with(31, digest[31]! ^ 1))).toBe('corrupt');
      expect(await codeOf(content.read(0, 100))).toBe('not-found');
      expect(await content.storePiece(piece, 0, 'sha256', digest)).toBe('stored');
      expect(await content.read(0, 100)).toEqual(pattern(100));
      piece.release();
      await content.close();
    });

    test('createFiles creates every file at full length, filled with zeros', async (world) => {
      const [machine] = world.machines;
      const layout = await emptyLayout(machine);
      const content = await machine.host.payload.openContent(layout);
      expect(await codeOf(content.hashRange(0, LENGTH, 'sha1'))).toBe('not-found');
      await content.createFiles();
      await content.createFiles();
      for (const file of files)
        expect(await machine.host.files.stat(`${layout.root}/${file.path}`)).toMatchObject({
          kind: 'file',
          sizeBytes: file.length,
        });
      expect(await content.hashRange(0, LENGTH, 'sha1')).toEqual(
        machine.host.compute.hash('sha1', new Uint8Array(LENGTH)),
      );
      await content.close();
    });

    test('hashRange pads a Merkle tree with zero leaves up to its height', async ({
      machines: [machine],
    }) => {
      const bytes = pattern(LENGTH);
      const content = await seed(machine, bytes);
      const hash = (...parts: Uint8Array[]) => machine.host.compute.hash('sha256', concatBytes(parts));
      const left = hash(hash(bytes.subarray(0, BLOCK)), hash(bytes.subarray(BLOCK, BLOCK + 5)));
      expect(await content.hashRange(0, BLOCK + 5, { merkleHeight: 1 })).toEqual(left);
      expect(await content.hashRange(0, BLOCK + 5, { merkleHeight: 2 })).toEqual(
        hash(left, hash(new Uint8Array(64))),
      );
      await content.close();
    });

    test('storePiece accepts identical bytes for a protected file and rejects different ones', async (world) => {
      const [machine] = world.machines;
      const { root } = await emptyLayout(machine);
      const files = [
        { path: 'mine', length: 100 },
        { path: 'other', length: 100 },
      ];
      const content = await machine.host.payload.openContent({ root, files });
      const from = await seed(machine, new Uint8Array(LENGTH));
      const piece = await transfer(world, from, 0, 200);
      const digest = machine.host.compute.hash('sha1', new Uint8Array(200));
      await machine.host.files.writeAtomic(`${root}/mine`, pattern(100).fill(7));
      content.protect([0], 'all');
      expect(await codeOf(content.storePiece(piece, 0, 'sha1', digest))).toBe('exists');
      expect(await machine.host.files.read(`${root}/mine`, 100)).toEqual(pattern(100).fill(7));
      await machine.host.files.writeAtomic(`${root}/mine`, new Uint8Array(100));
      content.reopen([0]);
      expect(await content.storePiece(piece, 0, 'sha1', digest)).toBe('stored');
      expect(await machine.host.files.read(`${root}/other`, 100)).toEqual(new Uint8Array(100));
      piece.release();
      // The `data` protection allows overwriting zeros.
      content.protect([0], 'data');
      const other = await seed(machine, pattern(LENGTH));
      const data = await transfer(world, other, 0, 100);
      const hash = (bytes: Uint8Array) => machine.host.compute.hash('sha1', bytes);
      expect(await content.storePiece(data, 0, 'sha1', hash(pattern(100)))).toBe('stored');
      expect(await machine.host.files.read(`${root}/mine`, 100)).toEqual(pattern(100));
      data.release();
      const next = await transfer(world, other, 100, 100);
      expect(await codeOf(content.storePiece(next, 0, 'sha1', hash(pattern(200).slice(100))))).toBe('exists');
      next.release();
      await Promise.all([content.close(), from.close(), other.close()]);
    });

    test('createFiles truncates long files and extends short ones, keeping their data', async (world) => {
      const [machine] = world.machines;
      const { root } = await emptyLayout(machine);
      await machine.host.files.writeAtomic(`${root}/long`, pattern(900));
      await machine.host.files.writeAtomic(`${root}/short`, pattern(10));
      const files = [
        { path: 'long', length: 500 },
        { path: 'short', length: 20 },
      ];
      const content = await machine.host.payload.openContent({ root, files });
      await content.createFiles();
      expect(await machine.host.files.read(`${root}/long`, 900)).toEqual(pattern(900).slice(0, 500));
      expect(await machine.host.files.read(`${root}/short`, 900)).toEqual(
        Uint8Array.from([...pattern(10), ...new Uint8Array(10)]),
      );
      await content.close();
    });

    test('padding reads as zeros and is not stored on disk', async (world) => {
      const [first, second] = world.machines;
      const { root } = await emptyLayout(first);
      const files = [
        { path: 'a', length: 100 },
        { path: '.pad/50', length: 50, isPadding: true },
        { path: 'b', length: 30 },
        { path: '.pad/50', length: 50, isPadding: true },
      ];
      await first.host.files.writeAtomic(`${root}/a`, pattern(100));
      await first.host.files.writeAtomic(`${root}/b`, pattern(30));
      const whole = Uint8Array.from([
        ...pattern(100),
        ...new Uint8Array(50),
        ...pattern(30),
        ...new Uint8Array(50),
      ]);
      const from = await first.host.payload.openContent({ root, files, readOnly: true });
      const digest = first.host.compute.hash('sha1', whole);
      expect(await from.hashRange(0, 230, 'sha1')).toEqual(digest);
      const piece = await transfer(world, from, 0, 230);
      const layout = await emptyLayout(second);
      const to = await second.host.payload.openContent({ ...layout, files });
      expect(await to.storePiece(piece, 0, 'sha1', digest)).toBe('stored');
      await to.createFiles();
      await to.sync();
      expect(await to.hashRange(0, 230, 'sha1')).toEqual(digest);
      expect((await second.host.files.list(layout.root)).map(({ name }) => name)).toEqual(['a', 'b']);
      piece.release();
      await Promise.all([from.close(), to.close()]);
    });

    test('hashRange rejects a truncated file and a range outside the content', async (world) => {
      const [machine] = world.machines;
      const content = await seed(machine, pattern(LENGTH));
      await machine.host.files.writeAtomic(`${machine.scratch}/seed/c`, pattern(10));
      expect(await codeOf(content.hashRange(0, LENGTH, 'sha1'))).toBe('not-found');
      await expect(content.hashRange(1, LENGTH, 'sha1')).rejects.toThrow(RangeError);
      await content.close();
    });

    test('read-only content rejects writes', async (world) => {
      const [machine] = world.machines;
      const content = await seed(machine, pattern(LENGTH));
      const piece = machine.host.payload.allocatePiece(100);
      expect(await codeOf(content.storePiece(piece, 0, 'sha1', new Uint8Array(20)))).toBe('permission');
      expect(await codeOf(content.createFiles())).toBe('permission');
      piece.release();
      await content.close();
    });

    test('a missing root fails with "not-found" and is not created', async (world) => {
      const [machine] = world.machines;
      const content = await machine.host.payload.openContent({
        root: `${machine.scratch}/gone`,
        files: files,
      });
      const piece = machine.host.payload.allocatePiece(100);
      expect(await codeOf(content.createFiles())).toBe('not-found');
      // This digest cannot match, so storePiece returns `corrupt` without accessing the disk.
      expect(await content.storePiece(piece, 0, 'sha1', new Uint8Array(20))).toBe('corrupt');
      expect(await machine.host.files.list(machine.scratch)).toEqual([]);
      piece.release();
      await content.close();
    });

    test('openContent rejects paths that could escape the root', async (world) => {
      const [machine] = world.machines;
      const { root } = await emptyLayout(machine);
      for (const path of ['../out', '/abs', 'a/../../out', 'a//b', '.', '..', '', 'a/./b', 'a/', 'nul\0byte'])
        expect([
          path,
          await codeOf(machine.host.payload.openContent({ root, files: [{ path, length: 5 }] })),
        ]).toEqual([path, 'unsafe-path']);
      expect(await machine.host.files.list(root)).toEqual([]);
    });
  });
}
