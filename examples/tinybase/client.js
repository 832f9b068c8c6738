// A local-first client: a store in a file, which it synchronises over a WebSocket that reconnects by itself.
// On port 8000, POST /VALUE adds a row and saves the store, and GET / lists the rows.
import { createServer } from 'node:http';
import ReconnectingWebSocket from 'reconnecting-websocket';
import { createMergeableStore } from 'tinybase';
import { createFilePersister } from 'tinybase/persisters/persister-file';
import { createWsSynchronizer } from 'tinybase/synchronizers/synchronizer-ws-client';
import { WebSocket } from 'ws';

const REQUEST_TIMEOUT_SECONDS = 5;
const log = (error) => console.error('ignored by TinyBase:', error?.message ?? error);

const store = createMergeableStore();
const persister = createFilePersister(store, `${process.env.SKEP_DATA}/store.json`, log);
await persister.load();
await persister.startAutoSave();

createServer(async ({ method, url }, response) => {
  if (method === 'POST') {
    store.setCell('values', url.slice(1), 'added', true);
    await persister.save();
  }
  response.end(method === 'POST' ? 'saved' : store.getRowIds('values').join('\n'));
}).listen(8000);

const options = { WebSocket, minReconnectionDelay: 500, maxReconnectionDelay: 1000 };
const socket = new ReconnectingWebSocket('ws://server-1:8048/room', [], options);
for (const event of ['open', 'close'])
  socket.addEventListener(event, () => console.error(`socket: ${event}`));
// createWsSynchronizer() throws if the first attempt to connect fails, so wait for a connection.
await new Promise((resolve) => socket.addEventListener('open', resolve));
const synchronizer = await createWsSynchronizer(
  store,
  socket,
  REQUEST_TIMEOUT_SECONDS,
  undefined,
  undefined,
  log,
);
await synchronizer.startSync();
// TinyBase's project templates do this after a reconnect.
socket.addEventListener('open', () => synchronizer.load().then(() => synchronizer.save()));
