import type { Host } from '@skep/p2p-core/host';

const mediaTypes: Readonly<Record<string, string>> = {
  html: 'text/html; charset=utf-8',
  js: 'text/javascript',
  wasm: 'application/wasm',
};

/**
 * Serves the playground on loopback until the process exits, and returns its address. It builds the site for the
 * first visitor. Rejects with HostError if the port is taken.
 */
export async function servePlayground(host: Host, port = 0): Promise<string> {
  let files: Promise<Map<string, Uint8Array>> | undefined;
  const server = await host.http.serve({ host: '127.0.0.1', port }, async ({ url }) => {
    files ??= import('@skep/playground').then(({ playgroundFiles }) => playgroundFiles());
    const name = new URL(url).pathname.slice(1) || 'index.html';
    const content = (await files).get(name);
    if (content === undefined) return new Response('The playground has no such file.', { status: 404 });
    return new Response(content.slice(), {
      headers: { 'content-type': mediaTypes[name.split('.').at(-1)!]! },
    });
  });
  return `http://127.0.0.1:${server.local.port}/`;
}
