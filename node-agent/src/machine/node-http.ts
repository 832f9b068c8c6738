/** Lets an agent use HTTP in its node from outside. The network helper makes the connections there. */
import { rm } from 'node:fs/promises';
import type { AgentConfig } from '@skep/contract';
import type { Host, Http } from '@skep/host';
import type { NodeHost } from '@skep/host/node';
import type { HeldNode } from '@skep/linux/holders';

/** Returns a Host whose `http.fetch` and `http.serve` work in the node. Calls to the control API still go directly. */
export function withHttpIn(node: HeldNode, host: NodeHost, config: AgentConfig): Host {
  const api = new URL(config.apiUrl).origin;
  const fileOf = (name: string) => `${config.dataDirectory}/${name}.socket`;
  /** The socket file that leads to each origin. */
  const relays = new Map<string, Promise<string>>();

  async function relayTo({ hostname, port }: URL): Promise<string> {
    const file = fileOf(`relay-${relays.size}`);
    // The slot's previous machine may have left it.
    await rm(file, { force: true });
    await node.forward(file, { host: hostname, port: Number(port || 80) });
    return file;
  }

  const http: Http = {
    ...host.http,
    async fetch(text, init) {
      const url = new URL(text);
      if (url.origin === api) return host.http.fetch(text, init);
      if (!relays.has(url.origin)) relays.set(url.origin, relayTo(url));
      return host.http.fetch(text, { ...init, socketFile: await relays.get(url.origin)! });
    },
    async serve(local, handler, options) {
      // The previous machine's agent may still be closing, and would then remove a file of the same name.
      const file = fileOf(`${local.port}-${config.generation}.${config.attempt}`);
      const { close } = await host.serveSocketFile(file, handler, options);
      await node.forward(local, file);
      return { local, close };
    },
  };
  return { ...host, http };
}
