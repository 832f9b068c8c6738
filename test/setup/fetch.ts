/**
 * A `fetch` for tests that also run commands synchronously. Such a command blocks the event loop, so the test does not
 * see that the server has closed an idle connection after 5 s. Its next request on that connection would fail.
 */
export function fetchOnNewConnection(url: string, init: RequestInit = {}): Promise<Response> {
  const headers = new Headers(init.headers);
  headers.set('connection', 'close');
  return fetch(url, { ...init, headers });
}
