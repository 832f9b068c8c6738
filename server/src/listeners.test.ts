import { SimWorld } from '@skep/sim';
import { expect, it } from 'vitest';
import { Listeners } from './listeners.ts';

it('delays at most 2,048 responses with status 429 at a time', async () => {
  const world = new SimWorld({ seed: 1 });
  const host = world.createHost({ address: '10.0.0.1' });
  const refuse = async () => new Response(null, { status: 429, headers: { 'retry-after': '20' } });
  await world.complete(new Listeners(host, refuse).listen({ host: '10.0.0.1', port: 80 }));
  const request = () =>
    host.http.fetch('http://10.0.0.1/', { timeoutMs: 60_000 }).then(() => host.clock.now());
  const answeredMs = await world.complete(Promise.all(Array.from({ length: 2_100 }, request)));
  expect(answeredMs.filter((ms) => ms >= 20_000)).toHaveLength(2_048);
});
