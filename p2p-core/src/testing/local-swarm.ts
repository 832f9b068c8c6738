/** Test fixture that runs real nodes on loopback, with their files in a temporary folder. */
import { createHash, randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Host } from '@skep/host';
import { createNodeHost, type NodeHost, type NodeHostOptions } from '@skep/host/node';
import { afterEach, beforeEach } from 'vitest';
import { type CreateOptions, createMetainfo, type Metainfo } from '../metainfo/index.ts';
import { type AddOptions, createNode, type Node, type NodeOptions } from '../node.ts';

export class LocalSwarm {
  /** The temporary folder. */
  scratch = '';
  readonly #hosts: NodeHost[] = [];
  readonly #nodes: Node[] = [];

  /** Registers hooks that create the folder before each test and clean everything up after it. */
  constructor() {
    beforeEach(async () => {
      this.scratch = await mkdtemp(join(tmpdir(), 'skep-node-'));
    });
    afterEach(async () => {
      await Promise.all(this.#nodes.splice(0).map((node) => node.close()));
      await Promise.all(this.#hosts.splice(0).map((host) => host.close()));
      await rm(this.scratch, { recursive: true, force: true });
    });
  }

  makeHost(options?: NodeHostOptions): NodeHost {
    const host = createNodeHost(options);
    this.#hosts.push(host);
    return host;
  }

  async makeNode(options: Partial<NodeOptions> = {}, host: Host = this.makeHost()): Promise<Node> {
    const listen = { host: '127.0.0.1', port: 0 };
    const node = await createNode({ host }, { listen, dht: false, ...options });
    this.#nodes.push(node);
    return node;
  }

  /** Writes files of random bytes under `scratch/seed` and creates a torrent from them. */
  async makeContent(
    files: Record<string, number>,
    name = 'content',
    pieceLength = 64 * 1024,
    options: CreateOptions = {},
  ): Promise<Metainfo> {
    for (const [path, length] of Object.entries(files)) {
      const target = join(this.scratch, 'seed', name, path);
      await mkdir(dirname(target), { recursive: true });
      await writeFile(target, randomBytes(length));
    }
    return createMetainfo(this.makeHost(), join(this.scratch, 'seed', name), { ...options, pieceLength });
  }

  /** Seeds content from `makeContent`. Resolves when the node is seeding. */
  async seed(node: Node, metainfo: Metainfo, more: Partial<AddOptions> = {}) {
    const contentRoot = join(this.scratch, 'seed');
    const torrent = await node.add({ metainfo, contentRoot, mode: 'seed', ...more });
    await torrent.waitFor(isDone);
    return torrent;
  }
}

export const isDone = (status: { readonly state: string }) => status.state === 'seeding';

/** SHA-256 of every file of the torrent, read from disk. */
export async function digests(metainfo: Metainfo, root: string): Promise<Record<string, string>> {
  const found: Record<string, string> = {};
  for (const { path } of metainfo.info.files.filter(({ isPadding }) => !isPadding)) {
    const bytes = await readFile(join(root, path));
    found[path] = createHash('sha256').update(bytes).digest('hex');
  }
  return found;
}
