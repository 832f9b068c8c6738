import { Resolver } from 'node:dns/promises';
import { expect, it, onTestFinished } from 'vitest';
import { NameServer } from './name-server.ts';

it('answers with the latest addresses, in any case of letters, and knows no other name', async () => {
  const server = new NameServer('127.0.0.1');
  const socket = await server.listen(0);
  onTestFinished(() => void socket.close());
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${socket.address().port}`]);

  server.setNames(new Map(Object.entries({ 'Store-1': '10.77.1.1', 'store-2': '10.77.1.2' })));
  expect(await resolver.resolve4('sTORE-1')).toEqual(['10.77.1.1']);
  server.setNames(new Map(Object.entries({ 'Store-1': '10.77.1.3' })));
  expect(await resolver.resolve4('store-1')).toEqual(['10.77.1.3']);
  await expect(resolver.resolve4('store-2')).rejects.toMatchObject({ code: 'ENOTFOUND' });
  await expect(resolver.resolve6('store-1')).rejects.toMatchObject({ code: 'ENODATA' });
});
