/** Gives each input to libtorrent and to Skep. They must agree, except where the reference lists a difference. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { toHex } from '@skep/host/bytes';
import { createNodeHost } from '@skep/host/node';
import { MetainfoError, parseMagnet, parseMetainfo, sizeOf } from '@skep/p2p-core/metainfo';
import { BencodeError, decodeBencode } from '@skep/p2p-core/wire';
import { beforeAll, describe, expect, test } from 'vitest';
import { rules } from './libtorrent-rules.ts';

const { compute } = createNodeHost();
const reference = readFileSync(join(import.meta.dirname, '../../docs/reference/protocols.md'), 'utf8');
/** Skep's documented verdict, by input name. */
const exceptions = new Map(
  [...reference.matchAll(/^\| (`.+`) \| (accepts|rejects|differs) \|/gm)].flatMap(([, names, verdict]) =>
    [...names!.matchAll(/`(.+?)`/g)].map(([, name]) => [name!, verdict!] as const),
  ),
);

/** These return the same summaries as libtorrent_verdicts.py. */
const readers = {
  bencode: (bytes: Buffer) => Boolean(decodeBencode(bytes, { tolerant: true, allowTrailing: true })),
  torrent(bytes: Buffer) {
    const { info } = parseMetainfo(compute, bytes);
    return { infoHash: toHex(info.infoHash), pieces: info.pieceCount, bytes: sizeOf(info) };
  },
  magnet(bytes: Buffer) {
    const {
      infoHash,
      displayName = '',
      trackers,
      webSeeds = [],
      peers,
      selection = [],
    } = parseMagnet(`${bytes}`);
    const selected = [...Array(20).keys()].filter((at) =>
      selection.some(([first, last]) => at >= first && at <= last),
    );
    const ports = peers.map(({ port }) => port);
    return {
      infoHash: toHex(infoHash),
      name: displayName,
      urls: [...trackers, ...webSeeds],
      ports,
      selected,
    };
  },
};

const cases = Object.entries(rules).flatMap(([kind, inputs]) =>
  Object.entries(inputs).map(([name, input]) => ({ kind: kind as keyof typeof rules, name, input })),
);

function skepVerdict({ kind, input }: (typeof cases)[number]): unknown {
  try {
    return readers[kind](Buffer.from(input, 'latin1'));
  } catch (error) {
    if (error instanceof MetainfoError || error instanceof BencodeError) return null;
    throw error;
  }
}

test('each documented difference names exactly one input', () => {
  expect(exceptions.size).toBeGreaterThan(0);
  for (const name of exceptions.keys())
    expect(
      cases.filter((each) => each.name === name),
      name,
    ).toHaveLength(1);
});

describe('like libtorrent', () => {
  let verdicts: unknown[];
  beforeAll(() => {
    const script = join(import.meta.dirname, 'clients/libtorrent_verdicts.py');
    const input = JSON.stringify(cases.map(({ kind, input }) => [kind, input]));
    verdicts = JSON.parse(execFileSync('/usr/bin/python3', [script], { input, encoding: 'utf8' }));
  });

  test.each(cases)('$kind: $name', (each) => {
    const [ours, theirs] = [skepVerdict(each), verdicts[cases.indexOf(each)]];
    const documented = exceptions.get(each.name);
    if (documented === undefined) return expect(ours).toEqual(theirs);
    expect(ours).not.toEqual(theirs);
    expect(ours === null ? 'rejects' : theirs === null ? 'accepts' : 'differs').toBe(documented);
  });
});
