import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { ReadBuffers } from '../buffers.ts';
import type { NodeContent } from '../disk/content.ts';
import { HIGH_WATER_BYTES, Outbox } from './outbox.ts';

test('merges small messages for a stalled peer and keeps their order', () => {
  const writes: { bytes: Uint8Array; done: (lost: boolean) => void }[] = [];
  const sink = {
    write: (bytes: Uint8Array, done: (lost: boolean) => void) => void writes.push({ bytes, done }),
    drained: () => {},
    readFailed: () => expect.unreachable(),
    emptied: () => {},
  };
  const outbox = new Outbox(sink, new ReadBuffers(2 ** 23));
  const sent: number[] = [];
  for (let count = 0; count < 20_000; count++) {
    const message = Uint8Array.from({ length: 1 + (count % 17) }, (_, at) => (count + at) & 0xff);
    sent.push(...message);
    outbox.send(message);
  }
  expect(writes.length).toBeLessThan(100);
  expect(outbox.queuedBytes).toBe(sent.length);
  const arrived: number[] = [];
  for (const { bytes, done } of writes) {
    arrived.push(...bytes);
    done(false);
  }
  expect(Buffer.from(arrived).equals(Buffer.from(sent))).toBe(true);
  expect(outbox.queuedBytes).toBe(0);
  expect(writes.length).toBeLessThan(200);
});

test('one-byte blocks fill the queue before their buffers use more than twice the high-water mark', () => {
  let bufferBytes = 0;
  const content = {
    checkRange() {},
    readInto([view]: Uint8Array[]) {
      bufferBytes += view!.buffer.byteLength;
    },
  };
  const outbox = new Outbox(
    { write() {}, drained() {}, readFailed() {}, emptied() {} },
    new ReadBuffers(2 ** 23),
  );
  for (let count = 0; count < 1_000 && outbox.queuedBytes < HIGH_WATER_BYTES; count++)
    outbox.sendBlocks(content as unknown as NodeContent, [
      { header: new Uint8Array(13), offset: 0, length: 1 },
    ]);
  expect(bufferBytes).toBeLessThanOrEqual(2 * HIGH_WATER_BYTES);
});

test('connections that request blocks and hang up leave no backlog of reads', async () => {
  const reads: (() => void)[] = [];
  const content = {
    checkRange() {},
    readInto: (...args: unknown[]) => reads.push(args.at(-1) as () => void),
  };
  const buffers = new ReadBuffers(2 ** 23);
  let writes = 0;
  const request = () => {
    const outbox = new Outbox(
      { write: () => void writes++, drained() {}, readFailed() {}, emptied() {} },
      buffers,
    );
    outbox.sendBlocks(content as unknown as NodeContent, [
      { header: new Uint8Array(13), offset: 0, length: 1 },
    ]);
    return outbox;
  };
  for (let count = 0; count < 1_000; count++) request().stop();
  request();
  for (const done of reads) {
    done();
    await new Promise(setImmediate);
  }
  expect(reads.length).toBeLessThan(20);
  expect(writes).toBe(1);
});

test('a waiting read does not keep a closed connection in memory', async () => {
  setFlagsFromString('--expose-gc');
  const collectGarbage: () => void = runInNewContext('gc');
  const stalled = { checkRange() {}, readInto() {} } as unknown as NodeContent;
  const buffers = new ReadBuffers(2 ** 23);
  const hangUp = () => {
    const sink = { write() {}, drained() {}, readFailed() {}, emptied() {} };
    const outbox = new Outbox(sink, buffers);
    outbox.sendBlocks(stalled, [{ header: new Uint8Array(13), offset: 0, length: 1 }]);
    outbox.stop();
    return new WeakRef(sink);
  };
  const sinks = Array.from({ length: 200 }, hangUp);
  await new Promise(setImmediate);
  collectGarbage();
  expect(sinks.filter((sink) => sink.deref() !== undefined).length).toBeLessThan(20);
  // The queue itself must stay alive until here.
  expect(buffers).toBeDefined();
});

test('a queue that never empties does not keep the messages that it has written', {
  tags: ['slow'],
}, async () => {
  setFlagsFromString('--expose-gc');
  const collectGarbage: () => void = runInNewContext('gc');
  const pending: ((lost: boolean) => void)[] = [];
  const write = (_: Uint8Array, done: (lost: boolean) => void) => void pending.push(done);
  const outbox = new Outbox({ write, drained() {}, readFailed() {}, emptied() {} }, new ReadBuffers(2 ** 23));
  const send = () => {
    const message = new Uint8Array(100_000);
    outbox.send(message);
    return new WeakRef(message.buffer);
  };
  const sent = Array.from({ length: 200 }, send).slice(0, 50);
  for (let count = 0; count < 60; count++) pending.shift()!(false);
  const kept = () => {
    collectGarbage();
    return sent.filter((message) => message.deref() !== undefined).length;
  };
  // One collection is not always enough: V8 may hold a closure while it optimises it on another thread.
  // The first one frees nothing, because a new WeakRef holds its target until the current task ends.
  await expect.poll(kept, { timeout: 30_000 }).toBe(0);
  expect(outbox.queuedBytes).toBeGreaterThan(0);
});
