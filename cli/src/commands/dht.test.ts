/** Runs `skep dht lookup` against a real node on loopback. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createNode } from '@skep/p2p-core';
import { fromHex } from '@skep/p2p-core/bytes';
import { createNodeHost } from '@skep/p2p-core/host/node';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { runCli } from '../testing/run-cli.ts';

const host = createNodeHost();
const scratch = await mkdtemp(join(tmpdir(), 'skep-dht-'));
const lookUp = (...args: string[]) => runCli(['dht', 'lookup', ...args], scratch, { SKEP_OFFLINE: '1' });
const infoHash = 'ab'.repeat(20);

afterAll(async () => {
  await host.close();
  await rm(scratch, { recursive: true, force: true });
});

describe('skep dht lookup', () => {
  it('lists the announced peers, and none for an unknown torrent', async () => {
    const listen = { host: '127.0.0.1', port: 0 };
    const router = await createNode({ host }, { listen });
    onTestFinished(() => router.close());
    const peer = await createNode({ host }, { listen, dht: { bootstrap: [router.listen] } });
    onTestFinished(() => peer.close());
    await new Promise<void>((resolve) =>
      peer.dht!.announce(fromHex(infoHash)!, 7001, (accepted) => accepted > 0 && resolve()),
    );
    const through = ['--dht-bootstrap', `127.0.0.1:${router.listen.port}`];

    const known = await lookUp(`magnet:?xt=urn:btih:${infoHash}`, ...through, '--json');
    expect(JSON.parse(known.stdout)).toEqual({ infoHash, peers: ['127.0.0.1:7001'], isFinished: true });
    expect(await lookUp('cd'.repeat(20), ...through)).toMatchObject({
      code: 0,
      stdout: '',
      stderr: expect.stringContaining('knows no peers'),
    });
  });

  it.each([
    [infoHash, 2, 'Name a node with --dht-bootstrap'],
    [`${infoHash} --dht-bootstrap 127.0.0.1:9 --timeout 1`, 4, 'No DHT node answered at 127.0.0.1:9'],
  ])('explains why %s fails', async (args, code, message) => {
    expect(await lookUp(...args.split(' '))).toMatchObject({
      code,
      stderr: expect.stringContaining(message),
    });
  });
});
