// A Hocuspocus server with the extensions for Redis and for a database, all with their default settings.
import { createServer } from 'node:http';
import { Database } from '@hocuspocus/extension-database';
import { Redis } from '@hocuspocus/extension-redis';
import { Server } from '@hocuspocus/server';

const database = new Database({
  async fetch({ documentName }) {
    const response = await fetch(`http://database-1:5000/${documentName}`);
    const state = await response.bytes();
    return state.length > 0 ? state : null;
  },
  async store({ documentName, state }) {
    await fetch(`http://database-1:5000/${documentName}`, { method: 'PUT', body: state });
  },
});
const server = new Server({
  port: 1234,
  quiet: true,
  extensions: [new Redis({ host: 'redis-1' }), database],
});
await server.listen();

// For the test, port 8001 lists the values in memory. It neither loads nor stores a document.
createServer((_, response) => {
  const documents = [...server.hocuspocus.documents.values()];
  response.end(documents.flatMap((document) => [...document.getMap('values').keys()]).join('\n'));
}).listen(8001);
