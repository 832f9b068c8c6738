/** Runs opentracker, a real tracker (BEP 3, 23), for one torrent. */
import { spawn } from 'node:child_process';
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../setup/free-port.ts';
import { isRunnable, killAndWait, waitForPort } from './client.ts';

export const opentracker = {
  // opentracker has no option that exits with status 0, so check the PATH instead.
  isInstalled: () => isRunnable('sh', '-c', 'command -v opentracker'),

  /** Starts the tracker on `host`, which both peers must be able to reach. */
  async start(host: string, infoHashHex: string, stateDirectory: string) {
    mkdirSync(stateDirectory, { recursive: true });
    // Debian's build serves only whitelisted torrents, and reads the list as the user `nobody`.
    chmodSync(stateDirectory, 0o755);
    writeFileSync(join(stateDirectory, 'whitelist'), `${infoHashHex}\n`);
    const port = await freePort(host);
    const child = spawn(
      'opentracker',
      ['-i', host, '-p', String(port), '-P', String(port), '-d', stateDirectory, '-w', 'whitelist'],
      { cwd: stateDirectory, stdio: 'ignore' },
    );
    await waitForPort(host, port);
    const hash = infoHashHex.replace(/../g, '%$&');
    return {
      url: `http://${host}:${port}/announce`,
      /** Resolves when a seed has announced itself. */
      async waitForSeed(): Promise<void> {
        for (;;) {
          const answer = await fetch(`http://${host}:${port}/scrape?info_hash=${hash}`);
          if (/8:completei[1-9]/.test(await answer.text())) return;
          await new Promise((resolve) => setTimeout(resolve, 100));
        }
      },
      stop: () => killAndWait(child),
    };
  },
};
