/** Two transports for tests: a toy cipher around TCP, and pipes in memory. */
import { concatBytes } from '../bytes.ts';
import type { Address, Clock, Host } from '../host.ts';
import type { ByteStream, StreamHandler, Transport } from '../transport.ts';

export function cipherTransport({ net }: Host): Transport {
  return {
    connect: (remote, handler, options) => encrypting(net.connectTcp(remote, decrypting(handler), options)),
    listen: (local, accept) => net.listenTcp(local, (tcp) => decrypting(accept(encrypting(tcp)))),
  };
}

/** The key depends on the position in the stream, so a skipped or repeated byte garbles the rest. */
function xor(bytes: Uint8Array, position: number): Uint8Array {
  return bytes.map((byte, at) => byte ^ (1 + ((position + at) % 251)));
}

function encrypting(inner: ByteStream): ByteStream {
  let position = 0;
  return {
    remote: inner.remote,
    highWaterBytes: inner.highWaterBytes,
    get local() {
      return inner.local;
    },
    get queuedBytes() {
      return inner.queuedBytes;
    },
    send(bytes) {
      inner.send(xor(bytes, position));
      position += bytes.length;
    },
    holdInput: (isHeld) => inner.holdInput(isHeld),
    close: () => inner.close(),
    destroy: (error) => inner.destroy(error),
  };
}

function decrypting(handler: StreamHandler): StreamHandler {
  let position = 0;
  return {
    onBytes(view) {
      const consumed = handler.onBytes(xor(view, position));
      position += consumed;
      return consumed;
    },
    onOpen: () => handler.onOpen(),
    onDrain: () => handler.onDrain(),
    onEnd: () => handler.onEnd(),
    onClose: (error) => handler.onClose(error),
  };
}

/** Returns a factory of transports that reach each other without a socket. */
export function pipeTransports(): (host: Host) => Transport {
  const listeners: { clock: Clock; accept: (stream: ByteStream) => StreamHandler }[] = [];
  return ({ clock }) => ({
    async listen({ host }, accept) {
      return { local: { host, port: listeners.push({ clock, accept }) }, close: async () => {} };
    },
    connect(remote, handler) {
      const listener = listeners[remote.port - 1]!;
      const near = new PipeEnd(clock, { host: remote.host, port: 0 }, remote);
      const far = new PipeEnd(listener.clock, remote, near.local);
      far.open(near, () => listener.accept(far));
      near.open(far, () => handler);
      return near;
    },
  });
}

/**
 * 3 bytes more than one block with its header, so that a packet ends inside the header of the second block.
 */
const PACKET_BYTES = 16_400;

class PipeEnd implements ByteStream {
  readonly local: Address;
  readonly remote: Address;
  readonly highWaterBytes = 65_536;
  readonly #clock: Clock;
  #other!: PipeEnd;
  #handler!: StreamHandler;
  #unsent: Uint8Array = new Uint8Array(0);
  #unread: Uint8Array = new Uint8Array(0);
  #isHeld = false;
  #isClosing = false;
  #isClosed = false;

  constructor(clock: Clock, local: Address, remote: Address) {
    this.#clock = clock;
    this.local = local;
    this.remote = remote;
  }

  get queuedBytes(): number {
    return this.#unsent.length;
  }

  open(other: PipeEnd, makeHandler: () => StreamHandler): void {
    this.#other = other;
    this.#later(() => {
      this.#handler = makeHandler();
      this.#handler.onOpen();
    });
  }

  send(bytes: Uint8Array): void {
    this.#unsent = concatBytes([this.#unsent, bytes]);
    this.#other.#receive();
  }

  holdInput(isHeld: boolean): void {
    this.#isHeld = isHeld;
    this.#receive();
  }

  close(): void {
    this.#isClosing = true;
    this.#other.#receive();
  }

  destroy(): void {
    for (const end of [this, this.#other])
      end.#later(() => {
        end.#isClosed = true;
        end.#handler.onClose();
      });
  }

  #receive(): void {
    const sender = this.#other;
    this.#later(() => {
      if (this.#isHeld) return;
      const view = concatBytes([this.#unread, sender.#unsent.subarray(0, PACKET_BYTES)]);
      sender.#unsent = sender.#unsent.subarray(PACKET_BYTES);
      this.#unread = view.subarray(this.#handler.onBytes(view));
      if (sender.queuedBytes > 0) this.#receive();
      else if (sender.#isClosing) this.destroy();
      else sender.#later(() => sender.#handler.onDrain());
    });
  }

  #later(callback: () => void): void {
    this.#clock.setTimer(0, () => {
      try {
        if (!this.#isClosed) callback();
      } catch (error) {
        this.destroy();
        throw error;
      }
    });
  }
}
