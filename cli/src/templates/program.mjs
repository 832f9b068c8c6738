// A replicated log with one planted bug, for `skep hunt` to find. The end of this file gives the bug away.
// A client sends the entries 1, 2, 3 and so on to all replicas, and goes on when a majority has stored one.
// A replica that has missed entries fetches them from the others.
import { createSocket } from 'node:dgram';
import { appendFileSync, readFileSync } from 'node:fs';

const PORT = 7000;
const { SKEP_ADDRESS, SKEP_DATA, SKEP_GROUP, SKEP_PEERS_STORE } = process.env;
const replicas = SKEP_PEERS_STORE.split(' ');

const socket = createSocket('udp4').bind(PORT, SKEP_ADDRESS);
// The callback ignores errors, because any message may get lost anyway.
const send = (to, message) => socket.send(JSON.stringify(message), PORT, to, () => {});
const onMessage = (handle) => socket.on('message', (data, from) => handle(JSON.parse(data), from.address));
// Skep reads these lines, and the scenario's expectations name the metrics.
const report = (metrics) => console.log(JSON.stringify({ metrics }));

function replica() {
  // SKEP_DATA survives a crash.
  const file = `${SKEP_DATA}/log`;
  const log = new Set(readFileSync(file, { encoding: 'utf8', flag: 'a+' }).match(/\d+/g)?.map(Number));
  const newest = () => [...log].reduce((a, b) => Math.max(a, b), 0);

  function store(entry) {
    if (!log.has(entry)) appendFileSync(file, `${entry}\n`);
    log.add(entry);
  }

  onMessage((message, from) => {
    if (message.type === 'append') {
      store(message.entry);
      send(from, { type: 'stored', entry: message.entry });
    } else if (message.type === 'fetch') {
      const wanted = Array.from({ length: 200 }, (_, index) => message.first + index);
      send(from, { type: 'entries', entries: wanted.filter((entry) => log.has(entry)) });
    } else if (message.type === 'entries') message.entries.forEach(store);
  });

  setInterval(() => {
    let first = newest();
    while (log.has(first) || first === 0) first++;
    for (const other of replicas) send(other, { type: 'fetch', first });
    report({ entries: log.size, missing: newest() - log.size });
  }, 400);
}

function client() {
  const storedBy = new Set();
  let entry = 1;
  let storedAt = performance.now();

  onMessage((message, from) => message.entry === entry && storedBy.add(from));

  setInterval(() => {
    if (storedBy.size > replicas.length / 2) {
      storedBy.clear();
      entry++;
      storedAt = performance.now();
    }
    for (const to of replicas) send(to, { type: 'append', entry });
    report({ acknowledged: entry - 1, stalledMs: Math.round(performance.now() - storedAt) });
  }, 50);
}

if (SKEP_GROUP === 'client') client();
else replica();

// The bug: a replica fetches only the entries after its newest one. When it comes back from a fault, the client's
// next entry usually arrives first, and the gap before that entry stays forever.
// The fix: fetch from the first gap. Change `let first = newest();` to `let first = 1;`.
