// On port 8000, POST /VALUE is one visit of a user. The user opens a new document, looks at it for a second, adds the
// value, and leaves when the server has confirmed that edit.
import { randomUUID } from 'node:crypto';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { HocuspocusProvider } from '@hocuspocus/provider';

const url = `ws://server-${Number(process.env.SKEP_INDEX) + 1}:1234`;

async function waitUntilConfirmed(provider) {
  const signal = AbortSignal.timeout(60_000);
  while (!provider.isSynced || provider.hasUnsyncedChanges) await sleep(25, undefined, { signal });
}

createServer(async (request, response) => {
  const provider = new HocuspocusProvider({ url, name: randomUUID() });
  try {
    await waitUntilConfirmed(provider);
    await sleep(1000);
    provider.document.getMap('values').set(request.url.slice(1), true);
    await waitUntilConfirmed(provider);
    response.end('confirmed');
  } catch (error) {
    response.writeHead(503).end(error.message);
  } finally {
    provider.destroy();
  }
}).listen(8000);
