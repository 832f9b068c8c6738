/** Controls libtorrent-dht.py. */
import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

const PYTHON = '/usr/bin/python3';

interface Message {
  port?: number;
  found?: string;
  item?: string;
  stored?: number;
  samples?: string[];
  peers?: [string, number][];
}

/** A libtorrent process that prints JSON lines. */
export class LibtorrentDht {
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;
  readonly #listeners = new Set<(message: Message) => void>();
  readonly listening: Promise<number>;

  constructor(bootstrap: string, listen = '127.0.0.1:0') {
    const script = join(import.meta.dirname, 'libtorrent-dht.py');
    this.#child = spawn(PYTHON, [script, bootstrap, listen], { stdio: ['pipe', 'pipe', 'inherit'] });
    this.#exited = new Promise((resolve) => this.#child.once('exit', resolve));
    createInterface({ input: this.#child.stdout! }).on('line', (line) => {
      for (const listener of [...this.#listeners]) listener(JSON.parse(line));
    });
    this.listening = this.next((message) => message.port);
  }

  announce(infoHash: string): void {
    this.#child.stdin!.write(`announce ${infoHash}\n`);
  }

  /** Retries until it finds a peer, because an announcement takes time to reach the nodes. */
  async find(infoHash: string): Promise<[string, number][]> {
    for (;;) {
      const peers = this.next((message) => (message.found === infoHash ? message.peers : undefined));
      this.#child.stdin!.write(`find ${infoHash}\n`);
      const named = await peers;
      if (named.length > 0) return named;
    }
  }

  sample(port: number): Promise<string[]> {
    this.#child.stdin!.write(`sample ${'00'.repeat(20)} ${port}\n`);
    return this.next((message) => message.samples);
  }

  /** Resolves with the number of nodes that stored the text. With a salt, it is a mutable item. */
  put(text: string, salt = ''): Promise<number> {
    this.#child.stdin!.write(`put ${text} ${salt}\n`);
    return this.next((message) => message.stored);
  }

  /** Waits for the item with this target, or with this public key and salt, to have the text. */
  get(hex: string, salt: string, text: string): Promise<string> {
    this.#child.stdin!.write(`get ${hex} ${salt}\n`);
    return this.next(({ item }) => (item === text ? item : undefined));
  }

  next<T>(pick: (message: Message) => T | undefined): Promise<T> {
    return new Promise((resolve) => {
      const listener = (message: Message): void => {
        const picked = pick(message);
        if (picked === undefined) return;
        this.#listeners.delete(listener);
        resolve(picked);
      };
      this.#listeners.add(listener);
    });
  }

  async close(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited;
  }
}
