import type { Http } from '@skep/host';
import { createNodeHost } from '@skep/host/node';
import { expect, test } from 'vitest';
import { type WebInit, webFetch } from './web-fetch.ts';

/** Requests the first URL, whose server redirects to the second, and so on. Returns each request's credentials. */
async function follow(urls: readonly string[], init: WebInit = {}): Promise<(string | undefined)[]> {
  const credentials: (string | undefined)[] = [];
  const fetch: Http['fetch'] = async (url, { checkAddress, headers } = {}) => {
    checkAddress?.(new URL(url).hostname);
    const location = urls[credentials.push(headers?.authorization)];
    return new Response(null, location === undefined ? {} : { status: 302, headers: { location } });
  };
  await webFetch({ fetch } as Http, urls[0]!, init);
  return credentials;
}

test.each([
  ['http://11.0.0.1/any?a'],
  ['http://127.0.0.1/file'],
  ['http://127.0.0.1/announce.php?a'],
  ['http://127.0.0.1/scrape?a'],
  ['http://10.0.0.1/passkey/announce?a'],
  ['http://10.0.0.1/announce/passkey?a'],
  ['http://127.0.0.1/', 'http://10.0.0.1/', 'http://11.0.0.1/', 'http://11.0.0.2/?a'],
])('allows %s', async (...urls) => {
  expect(await follow(urls)).toHaveLength(urls.length);
});

test.each([
  ['http://127.0.0.1/admin?a'],
  ['http://127.0.0.1/admin/announce?a'],
  ['http://10.0.0.1/admin?a'],
  ...['/../', '/%2e%2E/', '\\..\\', '%2f.%2e%2f', '/..;/'].map((up) => [
    `http://127.0.0.1/announce${up}admin?a`,
  ]),
  ['http://127.0.0.1/announce?a', '/admin?a'],
  ['http://11.0.0.1/', 'http://10.0.0.1/'],
  ['http://11.0.0.1/', 'http://127.0.0.1/announce'],
  ['http://10.0.0.1/', 'http://127.0.0.1/'],
])('blocks %s (%#)', async (...urls) => {
  await expect(follow(urls)).rejects.toMatchObject({ code: 'blocked' });
});

test.each(['localhost', '[::ffff:7f00:1]', '[::1]', '0.0.0.0', '100.64.0.1', '169.254.169.254'])(
  'the host %s counts as local',
  async (host) => {
    const { http } = createNodeHost({ isOffline: false });
    await expect(webFetch(http, `http://${host}/?a`, {})).rejects.toThrow(/has a query/);
  },
);

test("the user's own URL may have a query, but a public server still cannot redirect to a local one", async () => {
  expect(await follow(['http://127.0.0.1/file?a'], { isFromUser: true })).toHaveLength(1);
  const redirected = follow(['http://11.0.0.1/', 'http://127.0.0.1/'], { isFromUser: true });
  await expect(redirected).rejects.toMatchObject({ code: 'blocked' });
});

test('sends the credentials of a URL to its origin only', async () => {
  const urls = ['http://al%40ce:s%zz%E9@11.0.0.1/', '/a', 'http://11.0.0.1/b', 'http://11.0.0.2/'];
  const basic = `Basic ${btoa('al@ce:s%zz\xe9')}`;
  expect(await follow(urls)).toEqual([basic, basic, basic, undefined]);
});

test('follows at most 10 redirects, and none to a file', async () => {
  expect(await follow(Array(11).fill('http://11.0.0.1/'))).toHaveLength(11);
  await expect(follow(Array(12).fill('http://11.0.0.1/'))).rejects.toThrow('more than 10 times');
  expect(await follow(['http://11.0.0.1/', 'file:///etc/passwd'])).toHaveLength(1);
});
