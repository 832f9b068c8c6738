/** Tests both sides of `sample_infohashes` (BEP 51). */

import { toHex } from '@skep/host/bytes';
import { describe, expect, it, vi } from 'vitest';
import { encodeBencode } from '../../../wire/bencode.ts';
import { createDht } from '../dht.ts';
import { decodeKrpc, encodeKrpc, type KrpcResponse } from '../krpc.ts';
import { World } from '../testing/world.ts';
import { readSurveyAnswer, type SurveyAnswer } from './survey.ts';

const idOf = (byte: number) => new Uint8Array(20).fill(byte);
const addressOf = (index: number) => ({ host: `10.0.0.${index}`, port: 6881 });
const query = { method: 'sample_infohashes', target: idOf(0) } as const;

/** Starts a node that stores `count` infohashes, and a read-only node that asks it. */
async function pair(count: number) {
  const world = new World();
  const start = (index: number, readOnly: boolean) =>
    createDht({ host: world.host(index) }, { local: addressOf(index), bootstrap: [], readOnly });
  const [server, client] = [await start(1, false), await start(2, true)];
  for (let index = 0; index < count; index++) server.announce(idOf(index), 4000)();
  const ask = (address = server.local) => {
    const onDone = vi.fn<(answer: SurveyAnswer | undefined) => void>();
    client.survey(address, query, onDone);
    expect(onDone).not.toHaveBeenCalled();
    world.loss = 0;
    world.run(10_000);
    expect(onDone).toHaveBeenCalledOnce();
    return onDone.mock.calls[0]![0];
  };
  return { world, server, client, ask };
}

describe('a node that is asked for samples', () => {
  it('lists its whole store, 20 infohashes at a time', async () => {
    const { ask } = await pair(50);
    const answers = [ask()!, ask()!, ask()!];
    for (const answer of answers)
      expect([answer.infoHashes.length, answer.stored, answer.intervalMs]).toEqual([20, 50, 0]);
    expect(new Set(answers.flatMap(({ infoHashes }) => infoHashes.map(toHex))).size).toBe(50);
  });

  it('sends an empty sample after its peers have expired', async () => {
    const { world, ask } = await pair(3);
    world.run(46 * 60_000);
    expect(ask()).toEqual({ nodes: [], infoHashes: [], stored: 0, intervalMs: 0 });
  });

  it('amplifies a forged query no more than get_peers does', async () => {
    const { world, server } = await pair(200);
    for (let port = 1; port <= 50; port++) server.announce(idOf(0), port)();
    const gain = (q: string, key: string) => {
      const forged = encodeBencode({ a: { id: idOf(9), [key]: idOf(0) }, q, ro: 1, t: 'a', y: 'q' });
      const before = server.stats().bytesOut;
      world.send(forged, addressOf(9), server.local);
      world.run(10);
      return (server.stats().bytesOut - before) / forged.length;
    };
    expect(gain('sample_infohashes', 'target')).toBeGreaterThan(1);
    expect(gain('sample_infohashes', 'target')).toBeLessThanOrEqual(gain('get_peers', 'info_hash'));
  });
});

describe('a survey', () => {
  it('repeats a lost query', async () => {
    const { world, ask } = await pair(1);
    world.loss = 1;
    expect(ask()?.infoHashes).toEqual([idOf(0)]);
  });

  it.each(['10.0.0.9', '::1'])('fails if %s cannot answer', async (host) => {
    expect((await pair(1)).ask({ host, port: 1 })).toBeUndefined();
  });

  it('reports nothing after it is cancelled', async () => {
    const { world, server, client } = await pair(1);
    const onDone = vi.fn();
    client.survey(server.local, query, onDone)();
    world.run(10_000);
    expect(onDone).not.toHaveBeenCalled();
  });
});

describe('a response with a sample', () => {
  const datagram = (fields: object) =>
    encodeBencode({ r: { id: idOf(1), ...fields }, t: 'aa', v: 'SK01', y: 'r' });
  const decode = (fields: object) => decodeKrpc(datagram(fields)) as KrpcResponse;

  it('is encoded as canonical bencode', () => {
    const fields = { interval: 60, nodes: new Uint8Array(26), num: 7, samples: idOf(2) };
    expect(encodeKrpc(decode(fields))).toEqual(datagram(fields));
  });

  it.each([
    ['a broken infohash', { samples: new Uint8Array(21) }, { infoHashes: [] }],
    ['too many infohashes', { samples: new Uint8Array(20_000) }, { infoHashes: { length: 64 } }],
    ['too many nodes', { nodes: new Uint8Array(2_600).fill(9) }, { nodes: { length: 8 } }],
    ['a multicast address', { nodes: new Uint8Array(26).fill(224) }, { nodes: [] }],
    ['negative numbers', { samples: idOf(2), num: -1, interval: -1 }, { stored: 1, intervalMs: 0 }],
    ['no interval', { samples: idOf(2) }, { intervalMs: 21_600_000 }],
  ])('is limited if it has %s', (_name, fields, expected) => {
    expect(readSurveyAnswer(decode(fields), 4)).toMatchObject(expected);
  });
});
