/** Runs a scenario on local processes or containers, with a temporary control API, and then cleans up. */
import { createCipheriv, createHash } from 'node:crypto';
import { closeSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { peersAdded, type RunRecord, type ScenarioPlan } from '@skep/contract';
import { type ContentPort, describeContent, runExperiment } from '@skep/experiments';
import { type Host, sleep } from '@skep/p2p-core/host';
import type { Context } from '../context.ts';
import { PrivateSession, type SessionOptions } from '../daemon/private-session.ts';
import { requireSpace } from '../demo/content.ts';
import { version } from '../version.ts';
import type { RunOptions } from './run-options.ts';

/** Rejects with `Interrupted`, or with `CliError` if the setup or the control API fails. */
export async function runOnMachines(
  { host, interrupts }: Context,
  plan: ScenarioPlan,
  options: RunOptions & Pick<SessionOptions, 'runner' | 'machines'>,
): Promise<RunRecord> {
  const { seed, runner, machines, listener, note } = options;
  const session = new PrivateSession(host, { cluster: 'run', keep: false, runner, machines, note });
  const signal = AbortSignal.any([interrupts.signal, session.failure]);
  try {
    requireSpace(session.directory, spaceFor(plan));
    await session.start();
    session.expectCluster();
    const record = await runExperiment(
      plan,
      {
        api: session.api,
        clock: host.clock,
        compute: host.compute,
        content: contentIn(host, session.contentDirectory, seed, signal),
        listener: {
          ...listener,
          onProgress: (progress) => {
            listener.onProgress(progress);
            // Listing the nodes records their machines for cleanup.
            void session.nodes().catch(() => undefined);
          },
        },
      },
      { seed, runner: runner.name, version, cluster: 'run', ephemeral: true, signal },
    );
    if (record.verdict === 'inconclusive') note(`The logs are in ${await session.saveLogs()}`);
    return record;
  } finally {
    await session.end(interrupts.hurry);
  }
}

/** Bytes needed for the original and one copy per peer, including peers that the timeline adds. */
function spaceFor({ content, cluster, timeline }: ScenarioPlan): number {
  const peers = cluster.peers + peersAdded(timeline);
  return content.reduce((sum, { bytes }) => sum + bytes * (peers + 1), 0);
}

/** All seeders run on this computer, so they can share one file. */
function contentIn(host: Host, contentRoot: string, seed: string, signal: AbortSignal): ContentPort {
  return {
    async make({ name, bytes, pieceSize }) {
      await writeContent(join(contentRoot, name), bytes, `${seed}/${name}`, () =>
        sleep(host.clock, 0, signal),
      );
      return describeContent(host, { contentRoot, name, pieceSize });
    },
  };
}

const chunkBytes = 4 * 1024 * 1024;

/** Writes pseudo-random bytes that depend only on `label`, using AES in counter mode. */
async function writeContent(
  path: string,
  length: number,
  label: string,
  yielded: () => Promise<void>,
): Promise<void> {
  const key = createHash('sha256').update(label).digest();
  const cipher = createCipheriv('aes-256-ctr', key, new Uint8Array(16));
  const file = openSync(path, 'w', 0o644);
  try {
    for (let at = 0; at < length; ) {
      const chunk = cipher.update(new Uint8Array(Math.min(chunkBytes, length - at)));
      for (let written = 0; written < chunk.length; ) written += writeSync(file, chunk, written);
      at += chunk.length;
      await yielded();
    }
  } finally {
    closeSync(file);
  }
}
