import type { Host } from '@skep/host';
import { expect, it } from 'vitest';
import { existsInRegistry, resolveInRegistry } from './registries.ts';

const digest = `sha256:${'a'.repeat(64)}`;

/** Like Docker Hub, it wants a token even for a public image. */
function registry(urls: string[] = []) {
  const fetch = (async (url: string, { headers = {} }: { headers?: Record<string, string> }) => {
    urls.push(url);
    if (url.startsWith('https://auth.example/')) return Response.json({ token: 'pass' });
    if (url.includes('private') || headers.authorization !== 'Bearer pass') {
      const challenge = 'Bearer realm="https://auth.example/token",service="hub"';
      return new Response(null, { status: 401, headers: { 'www-authenticate': challenge } });
    }
    if (url.includes('/pruned/')) return new Response(null, { status: 404 });
    return new Response(null, { headers: { 'docker-content-digest': digest } });
  }) as Host['http']['fetch'];
  return { fetch } as Host['http'];
}

it.each([
  ['redis', 'redis', 'registry-1.docker.io/v2/library/redis/manifests/latest'],
  ['bitnami/etcd:3.5', 'bitnami/etcd', 'registry-1.docker.io/v2/bitnami/etcd/manifests/3.5'],
  ['docker.io/redis:7', 'docker.io/redis', 'registry-1.docker.io/v2/library/redis/manifests/7'],
  ['hub.example:5000/a/b', 'hub.example:5000/a/b', 'hub.example:5000/v2/a/b/manifests/latest'],
])('finds the digest of %s', async (image, repository, manifest) => {
  const urls: string[] = [];
  expect(await resolveInRegistry(registry(urls), image)).toBe(`${repository}@${digest}`);
  expect(urls.at(-1)).toBe(`https://${manifest}`);
});

it('says why it cannot read a private image', () =>
  expect(resolveInRegistry(registry(), 'hub.example/private:1')).rejects.toThrow(/hub.example.*status 401/));

it.each([
  ['app', true],
  ['pruned', false],
  ['private', undefined],
])('says for a digest of %s whether it exists: %s', async (repository, exists) => {
  const urls: string[] = [];
  expect(await existsInRegistry(registry(urls), `hub.example/${repository}:1@${digest}`)).toBe(exists);
  expect(urls.at(-1)).toBe(`https://hub.example/v2/${repository}/manifests/${digest}`);
});
