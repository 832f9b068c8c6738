/** Fuzz targets for the messages of ring and index nodes, and for a node's saved state. */
import assert from 'node:assert/strict';
import type { Files } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import { reputationPolicies } from '../../../p2p-core/src/reputation/policies/index.ts';
import { Reputation } from '../../../p2p-core/src/reputation/reputation.ts';
import { createDatagramCodec } from '../../../p2p-core/src/ring/messages.ts';
import { IndexError } from '../../../p2p-core/src/search/errors.ts';
import * as index from '../../../p2p-core/src/search/messages.ts';
import { ResumeFiles } from '../../../p2p-core/src/torrent/storage/resume.ts';
import type { Decoder } from './judge.ts';
import { assertAddresses, bencoded, filled, host, roundTrip } from './tools.ts';

const { compute } = host;
const key = filled(32);
const codec = createDatagramCodec(compute, new Map([['a', key]]));
const keyId = compute.hmacSha256(key, new Uint8Array()).subarray(0, 6);
const envelope = { f: ['a', 1], to: ['a', 2], n: 1, l: 2, v: 3, t: 4 };
const ban = { peer: '10.0.0.3', reason: 'r', count: 1, sinceMs: 1, untilMs: 9_000 };

// The targets add the signature or checksum, so that mutations reach the parser.
export const nodeDecoders: Record<string, Decoder> = {
  'ring-message': {
    samples: [
      bencoded({ ...envelope, k: 'ping-request', s: 1, m: ['b', 1], h: ['a', 1, 4, 1, 900] }),
      bencoded({
        ...envelope,
        k: 'vote-answer',
        r: 5,
        y: 1,
        d: 7,
        g: [
          ['b', 1, 0, 0],
          ['c', 1, 0, 1, 'a', 1, 50],
        ],
      }),
    ],
    check(input) {
      const decode = (datagram: Uint8Array) => {
        const decoded = codec.decode(datagram);
        return typeof decoded === 'string' || decoded.to.slot !== 'a' ? undefined : decoded;
      };
      return roundTrip(
        concatBytes([keyId, compute.hmacSha256(key, input).subarray(0, 16), input]),
        decode,
        codec.encode,
      );
    },
  },
  'index-changes': {
    samples: [
      bencoded({ store: 'ab'.repeat(8), last: 1, next: 2, digest: filled(32), ready: 1, t: filled(220) }),
    ],
    error: IndexError,
    check(input) {
      const page = roundTrip(
        input,
        (each) => index.decodeChanges(each, 20),
        (each) => index.encodeChanges(each, 20),
      );
      return page && index.decodeHashes(input, 100);
    },
  },
  'index-rows': {
    samples: [bencoded({ rows: [[filled(20), 'name', 5, 2, 'a\nb']], before: 1, ready: 1 })],
    error: IndexError,
    check: (input) => index.decodeRows(input) && roundTrip(input, index.decodeResults, index.encodeResults),
  },
  'resume-state': {
    samples: [
      bencoded({
        version: 3,
        have: filled(2),
        uploaded: 1,
        downloaded: 2,
        peers: [filled(6), filled(18)],
        files: [{ path: 'a', kind: 'synced', identity: '1:2' }],
        proven: 1,
      }),
    ],
    async check(input) {
      const read = async () => concatBytes([compute.hash('sha1', input), input]);
      const files = { read, async writeAtomic() {} } as Partial<Files> as Files;
      const resume = new ResumeFiles({ files, compute }, { directory: '/', infoHash: filled(20) });
      const snapshot = await resume.load();
      if (snapshot === undefined) return false;
      assertAddresses(snapshot.peers);
      assert.ok(snapshot.uploadedBytes >= 0 && snapshot.downloadedBytes >= 0, 'A total is negative.');
      await resume.save(snapshot);
      return true;
    },
  },
  'reputation-state': {
    samples: [
      JSON.stringify({
        version: 1,
        savedMs: 5,
        accounts: [{ peer: '10.0.0.2', received: 9, sent: 1 }],
        bans: [ban],
      }),
    ],
    check(input) {
      const clock = { ...host.clock, now: () => 0, wallTime: () => 1_000 };
      const reputation = new Reputation({ clock, policy: reputationPolicies.shares });
      reputation.restore(input);
      assert.doesNotMatch(new TextDecoder().decode(reputation.snapshot()), /"(received|sent|\w+Ms)":null/);
      return reputation.isBanned(ban.peer);
    },
  },
};
