// The servers' shared database, in memory. PUT /NAME stores a document, and GET /NAME returns it.
// For the test, GET / lists the values in all documents.
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import * as Y from 'yjs';

const documents = new Map();

function parse(state) {
  const document = new Y.Doc();
  Y.applyUpdate(document, state);
  return { state, values: [...document.getMap('values').keys()] };
}

createServer(async (request, response) => {
  const name = request.url.slice(1);
  if (request.method === 'PUT') {
    documents.set(name, parse(await buffer(request)));
    response.end();
  } else if (name) {
    response.end(documents.get(name)?.state);
  } else {
    response.end([...documents.values()].flatMap(({ values }) => values).join('\n'));
  }
}).listen(5000);
