import { afterEach, describe, expect, it, vi } from 'vitest';
import { createNodeHost } from '../index.ts';

const anyPort = { host: '127.0.0.1', port: 0 };
const host = createNodeHost();
afterEach(() => host.close());

describe.runIf(process.platform === 'linux')('a UDP socket with known senders', () => {
  async function bind() {
    const received: number[] = [];
    const socket = await host.net.bindUdp(anyPort, (message) => received.push(message[0]!), {
      hasKnownSenders: true,
    });
    return { socket, received };
  }

  it('receives from them while strangers fill its buffer', async () => {
    const { socket, received } = await bind();
    const [known, stranger] = [await bind(), await bind()];
    await socket.setKnownSenders?.([known.socket.local]);
    // Nothing reads the socket during this loop, so its buffer overflows.
    for (let count = 0; count < 10_000; count++) stranger.socket.send(new Uint8Array(1_000), socket.local);
    known.socket.send(Uint8Array.of(1), socket.local);
    await vi.waitFor(() => expect(received).toContain(1), 5_000);
    expect(received).toContain(0);
  });

  it('receives from a sender that was down, and from one that is no longer known', async () => {
    const { socket, received } = await bind();
    const { socket: first } = await bind();
    await socket.setKnownSenders?.([first.local]);
    first.close();
    socket.send(Uint8Array.of(0), first.local);
    const restarted = await host.net.bindUdp(first.local, () => {});
    restarted.send(Uint8Array.of(1), socket.local);
    await vi.waitFor(() => expect(received).toEqual([1]), 5_000);
    await socket.setKnownSenders?.([]);
    restarted.send(Uint8Array.of(2), socket.local);
    await vi.waitFor(() => expect(received).toEqual([1, 2]), 5_000);
  });

  it('does not share its port, and frees it when it closes', async () => {
    const { socket } = await bind();
    await socket.setKnownSenders?.([{ ...anyPort, port: 9 }]);
    const again = () => host.net.bindUdp(socket.local, () => {}, { hasKnownSenders: true });
    await expect(again()).rejects.toMatchObject({ code: 'address-in-use' });
    const pending = socket.setKnownSenders?.([{ ...anyPort, port: 10 }]);
    socket.close();
    await pending;
    await again();
  });
});
