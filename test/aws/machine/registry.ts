/** Runs Debian's `docker-registry` on a free port, in place of ECR. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from '../../setup/free-port.ts';
import { docker, until } from './machines.ts';

const PROGRAM = 'docker-registry';

export class Registry {
  readonly #child: ChildProcess;
  readonly #directory: string;
  readonly port: number;

  private constructor(child: ChildProcess, directory: string, port: number) {
    this.#child = child;
    this.#directory = directory;
    this.port = port;
  }

  static async start(): Promise<Registry> {
    const directory = mkdtempSync(join(tmpdir(), 'skep-registry-'));
    const port = await freePort('0.0.0.0');
    const settings = {
      version: 0.1,
      log: { level: 'error' },
      storage: { filesystem: { rootdirectory: directory } },
      http: { addr: `0.0.0.0:${port}` },
    };
    writeFileSync(join(directory, 'settings.yml'), JSON.stringify(settings));
    const child = spawn(
      'setpriv',
      ['--pdeathsig', 'KILL', '--', PROGRAM, 'serve', join(directory, 'settings.yml')],
      { stdio: 'ignore' },
    );
    const url = `http://127.0.0.1:${port}/v2/`;
    const serves = () =>
      fetch(url)
        .then((answer) => answer.ok)
        .catch(() => false);
    await until(serves, () => `${PROGRAM} did not start`);
    return new Registry(child, directory, port);
  }

  /**
   * Pushes an image and returns its reference by digest. `host` is the registry's address as machines see it.
   */
  push(image: string, host: string): string {
    const name = `127.0.0.1:${this.port}/skep:pushed`;
    docker('tag', image, name);
    try {
      const digest = /digest: (sha256:[0-9a-f]{64})/.exec(docker('push', name))?.[1];
      if (digest === undefined) throw new Error(`${image} was pushed without a digest`);
      return `${host}:${this.port}/skep@${digest}`;
    } finally {
      docker('rmi', name);
    }
  }

  async stop(): Promise<void> {
    if (this.#child.killed) return;
    const ended = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await ended;
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
