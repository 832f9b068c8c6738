// A replicated set with one planted bug, for `skep hunt` to find. The end of this file gives the bug away.
// Each replica takes values from clients, appends them to its log, and passes its log on to the other replicas.
import { createSocket } from 'node:dgram';
import { appendFileSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';

const PORT = 7000;
const BATCH_SIZE = 50;
const { SKEP_ADDRESS, SKEP_DATA, SKEP_PEERS } = process.env;
const others = SKEP_PEERS.split(' ').filter((address) => address !== SKEP_ADDRESS);

// SKEP_DATA survives a crash.
const file = `${SKEP_DATA}/log`;
const log = readFileSync(file, { encoding: 'utf8', flag: 'a+' }).match(/\w+/g) ?? [];

function store(value) {
  if (log.includes(value)) return;
  appendFileSync(file, `${value}\n`);
  log.push(value);
}

// A client sends one value over TCP, and gets the answer "stored".
createServer((client) => {
  client.on('error', () => client.destroy());
  client.once('data', (data) => {
    store(String(data).trim());
    client.end('stored\n');
  });
}).listen(PORT, SKEP_ADDRESS);

// The replicas talk over UDP. The callback ignores errors, because any message may get lost anyway.
const socket = createSocket('udp4').bind(PORT, SKEP_ADDRESS);
const send = (to, message) => socket.send(JSON.stringify(message), PORT, to, () => {});
// For each other replica, the position in the log from which it still needs values.
const next = Object.fromEntries(others.map((other) => [other, 0]));

socket.on('message', (data, { address }) => {
  const { type, values, end } = JSON.parse(data);
  if (type === 'values') {
    values.forEach(store);
    send(address, { type: 'received', end });
  } else next[address] = Math.max(next[address], end);
});

setInterval(() => {
  for (const other of others) {
    const values = log.slice(next[other], next[other] + BATCH_SIZE);
    send(other, { type: 'values', values, end: next[other] + values.length });
    next[other] += values.length;
  }
  // Skep reads this line. A workload needs no metrics, but the report plots them, and `expect` can check them.
  const backlog = log.length - Math.min(...Object.values(next));
  console.log(JSON.stringify({ metrics: { values: log.length, backlog } }));
}, 200);

// The bug: a replica moves on as soon as it has sent a batch, so it never repeats a batch that got lost.
// The fix: move on only after the answer "received". Delete the line `next[other] += values.length;`.
