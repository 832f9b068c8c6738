import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Host } from '@skep/host';
import { builtFile } from '../../basics/programs.ts';

const mediaTypes: Readonly<Record<string, string>> = {
  html: 'text/html; charset=utf-8',
  js: 'text/javascript',
  wasm: 'application/wasm',
};

/** Returns the files of the playground's static site by name. */
export function playgroundFiles(): Map<string, Uint8Array<ArrayBuffer>> {
  const site = builtFile('playground');
  return new Map(readdirSync(site).map((name) => [name, readFileSync(join(site, name))]));
}

/**
 * Serves the playground on loopback until the process exits, and returns its address. Rejects with HostError if
 * the port is taken.
 */
export async function servePlayground(host: Host, port = 0): Promise<string> {
  const files = playgroundFiles();
  const server = await host.http.serve({ host: '127.0.0.1', port }, async ({ url }) => {
    const name = new URL(url).pathname.slice(1) || 'index.html';
    const content = files.get(name);
    if (content === undefined) return new Response('The playground has no such file.', { status: 404 });
    return new Response(content, { headers: { 'content-type': mediaTypes[name.split('.').at(-1)!]! } });
  });
  return `http://127.0.0.1:${server.local.port}/`;
}
