import { createNodeHost } from '@skep/host/node';
import { expect, it, onTestFinished } from 'vitest';
import { searchIndex } from './search-index.ts';

it('an index node cannot redirect its caller to another service', async () => {
  const host = createNodeHost();
  onTestFinished(() => host.close());
  const paths: string[] = [];
  const server = await host.http.serve({ host: '127.0.0.1', port: 0 }, ({ url }) => {
    paths.push(new URL(url).pathname);
    return new Response(null, { status: 307, headers: { location: '/admin' } });
  });
  await expect(searchIndex(host, [server.local], 'bee')).rejects.toMatchObject({ code: 'unavailable' });
  expect(paths).toEqual(['/search']);
});
