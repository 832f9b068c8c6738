import type { Clock } from '@skep/host';
import { expect, it, vi } from 'vitest';
import { CommandChannel } from './command-channel.ts';

const clock = { setTimer: () => ({ cancel() {} }) } as unknown as Clock;

async function* oneByOne(bytes: readonly number[]) {
  for (const byte of bytes) yield Uint8Array.of(byte);
}

it('makes a sender wait for a slow reader, and loses nothing', async () => {
  const [near, far] = [new CommandChannel(clock), new CommandChannel(clock)];
  const mayRead = Promise.withResolvers<void>();
  let bytes = 0;
  void near.receive(far.outgoing, () => undefined);
  const received = far.receive(near.outgoing, async (_, data) => {
    bytes += data.length;
    await mayRead.promise;
  });
  const onSent = vi.fn();
  const sent = near.send('stdout', new Uint8Array(5_000_000)).then(onSent);
  await vi.waitUntil(() => bytes > 0);
  expect(onSent).not.toHaveBeenCalled();
  mayRead.resolve();
  await sent;
  near.close();
  await received;
  expect(bytes).toBe(5_000_000);
});

it('joins split frames, and ignores an incomplete one', async () => {
  const take = vi.fn();
  await new CommandChannel(clock).receive(oneByOne([2, 0, 2, 7, 8, 3, 0, 1]), take);
  expect(take.mock.calls).toEqual([['stderr', Uint8Array.of(7, 8)]]);
});

it.each([
  ['an unknown frame', [99, 0, 0]],
  ['a sender that does not wait', Array(100).fill([1, 0, 1, 0]).flat()],
])('rejects %s', async (_, bytes) => {
  const received = new CommandChannel(clock).receive(oneByOne(bytes), () => new Promise(() => {}));
  await expect(received).rejects.toThrow('does not follow the protocol');
});
