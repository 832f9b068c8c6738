// Writes to every etcd member ten times a second, and records the longest time without a successful write.
const stores = process.env.SKEP_PEERS_STORE.split(' ');
const body = JSON.stringify({ key: btoa('key'), value: btoa('value') });
let lastSuccessMs;
let outageMs = 0;
let writes = 0;

async function write(address) {
  const signal = AbortSignal.timeout(1_000);
  const response = await fetch(`http://${address}:2379/v3/kv/put`, { method: 'POST', body, signal });
  await response.text();
  if (!response.ok) return;
  if (writes++ === 0) console.log('first write');
  const gapMs = Math.round(performance.now() - (lastSuccessMs ?? performance.now()));
  if (gapMs > 500) console.log(JSON.stringify({ event: `Writes succeed again after ${gapMs} ms` }));
  outageMs = Math.max(outageMs, gapMs);
  lastSuccessMs = performance.now();
}

setInterval(() => {
  for (const address of stores) write(address).catch(() => {});
  if (writes === 0) return;
  // An outage that never ends must count too.
  outageMs = Math.max(outageMs, Math.round(performance.now() - lastSuccessMs));
  console.log(JSON.stringify({ metrics: { outageMs, writes } }));
}, 100);
