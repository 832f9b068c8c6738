// Shows the bug without Skep: a client receives no changes after its socket has reconnected. Exits with 1 if so.
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import ReconnectingWebSocket from 'reconnecting-websocket';
import { createMergeableStore } from 'tinybase';
import { createWsSynchronizer } from 'tinybase/synchronizers/synchronizer-ws-client';
import { createWsServer } from 'tinybase/synchronizers/synchronizer-ws-server';
import { WebSocket, WebSocketServer } from 'ws';

const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
createWsServer(server);
await once(server, 'listening');

async function connect() {
  const url = `ws://127.0.0.1:${server.address().port}/room`;
  const socket = new ReconnectingWebSocket(url, [], { WebSocket, minReconnectionDelay: 200 });
  const store = createMergeableStore();
  const synchronizer = await createWsSynchronizer(store, socket);
  await synchronizer.startSync();
  // TinyBase's project templates do this after a reconnect.
  socket.addEventListener('open', () => synchronizer.load().then(() => synchronizer.save()));
  return { store, socket };
}

const reader = await connect();
const [readersConnection] = server.clients;
const writer = await connect();

writer.store.setValue('before', true);
await sleep(1500);
readersConnection.terminate();
await sleep(4000);
writer.store.setValue('after', true);
await sleep(3000);

console.log('The reader has reconnected:', reader.socket.readyState === WebSocket.OPEN);
console.log('The writer has', writer.store.getValueIds());
console.log('The reader has', reader.store.getValueIds());
process.exit(reader.store.hasValue('after') ? 0 : 1);
