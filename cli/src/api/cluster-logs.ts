/** Saves a cluster's node list, events and recent logs to files. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ApiClient } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { eventsAfter } from './event-stream.ts';

/** The log of a slot includes this many of its machines, because a dead one often has the explanation. */
const MAX_GENERATIONS = 3;

/** Saves the result of `read`, or its error message if it fails. */
export async function saveTo(
  directory: string,
  name: string,
  read: () => Promise<string | Uint8Array>,
): Promise<void> {
  const text = await read().catch((error) => `unavailable: ${messageOf(error)}\n`);
  writeFileSync(join(directory, name), text, { mode: 0o600 });
}

/** Errors from the control API do not make this reject. */
export async function saveClusterLogs(api: ApiClient, cluster: string, directory: string): Promise<void> {
  const nodes = await api.listNodes({ params: { cluster } }).catch(() => []);
  await saveTo(directory, 'nodes.json', async () => JSON.stringify(nodes, undefined, 2));
  await saveTo(directory, 'events.json', async () => {
    const lines: string[] = [];
    for await (const event of eventsAfter(api, cluster, 0)) {
      lines.push(JSON.stringify(event));
      if (lines.length === 1_000) break;
    }
    return lines.join('\n');
  });
  for (const { slot, generation: newest } of nodes) {
    await saveTo(directory, `${slot}.log`, async () => {
      let text = '';
      for (let generation = Math.max(1, newest - MAX_GENERATIONS + 1); generation <= newest; generation++) {
        const request = { params: { cluster, slot }, query: { tailBytes: 1_000_000, generation } };
        // The control API forgets old machines.
        text += await api.nodeLogs(request).then(
          (log) => log.text(),
          (error) => (generation < newest ? '' : Promise.reject(error)),
        );
      }
      return text;
    });
  }
}
