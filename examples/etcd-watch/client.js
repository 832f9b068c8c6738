// Writes about 200 times per second, watches one key on each member, and counts revisions that go backwards.
import { request } from 'node:http';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

const members = process.env.SKEP_PEERS_STORE.split(' ');
const print = (line) => console.log(JSON.stringify(line));
let writes = 0;
let backwards = 0;
let wroteAt = performance.now();

function post(host, path, body, signal) {
  return new Promise((resolve, reject) => {
    const options = { host, port: 2379, path: `/v3/${path}`, method: 'POST', signal };
    request(options, resolve).on('error', reject).end(JSON.stringify(body));
  });
}

/** Writes five times per second, and moves on to the next member after an error. */
async function keepWriting(key, member) {
  for (;;) {
    const pause = sleep(200);
    try {
      const host = members[member % members.length];
      const response = await post(host, 'kv/put', { key: btoa(key) }, AbortSignal.timeout(2000));
      await response.toArray();
      if (response.statusCode !== 200) throw new Error(response.statusMessage);
      writes++;
      wroteAt = performance.now();
    } catch {
      member++;
    }
    await pause;
  }
}

/** etcd promises an order only within one watch, so each new watch starts from nothing. */
async function watch(host) {
  const response = await post(host, 'watch', { create_request: { key: btoa('watched') } });
  let last = 0;
  for await (const line of createInterface(response)) {
    for (const { kv } of JSON.parse(line).result?.events ?? []) {
      const revision = Number(kv.mod_revision);
      if (revision <= last && ++backwards === 1)
        print({ event: `${host} sent revision ${revision} after ${last}` });
      last = revision;
    }
  }
}

async function keepWatching(host) {
  for (;;) {
    await watch(host).catch((error) => console.log(`cannot watch ${host}: ${error.message}`));
    await sleep(500);
  }
}

for (const host of members) keepWatching(host);
keepWriting('watched', 0);
for (let writer = 1; writer < 40; writer++) keepWriting('other', writer);
setInterval(() => {
  print({ metrics: { writes, backwards, stalledMs: Math.round(performance.now() - wroteAt) } });
}, 500);
