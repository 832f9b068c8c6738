import type { Clock } from '@skep/host';
import { expect, test } from 'vitest';
import { decodeCredit, encodeCredit, reputationPolicies, SK_CREDIT } from '../../reputation/index.ts';
import { Reputation } from '../../reputation/reputation.ts';
import type { ExtensionContext, ExtensionPeer } from './extension.ts';
import { ExtensionRouter } from './router.ts';
import { skCredit } from './sk-credit.ts';

const [PARTNER, LEECH, SEED] = ['10.0.1.1', '10.0.2.1', '10.0.3.1'];

/** A torrent with three peers. Only the first offers the extension. */
function makeTorrent(info: { private: boolean } | undefined) {
  let nowMs = 0;
  const clock = { now: () => nowMs, wallTime: () => nowMs } as Clock;
  const reputation = new Reputation({ clock, policy: reputationPolicies.shares });
  const peers = [PARTNER, LEECH, SEED].map(
    (host) => ({ creditAddress: { host, port: 1 }, isSeed: host === SEED }) as ExtensionPeer,
  );
  const context = { host: { clock }, infoHash: new Uint8Array(20), info: () => info, peers: () => peers };
  const router = new ExtensionRouter([skCredit(reputation)], context as unknown as ExtensionContext);
  const sent: string[] = [];
  const handshake = () =>
    router.onHandshake(peers[0]!, { ids: new Map([[SK_CREDIT, 1]]), fields: new Map() }, (_, payload) =>
      sent.push(`${nowMs / 1_000} s: ${decodeCredit(payload)!.map(({ address }) => address.host)}`),
    );
  handshake();
  return {
    reputation,
    router,
    sent,
    handshake,
    praise: (host: string) =>
      router.onMessage(peers[0]!, 1, encodeCredit([{ address: { host, port: 1 }, weight: 1 }])),
    runUntil(seconds: number) {
      for (; nowMs < seconds * 1_000; nowMs += 1_000) router.tick(nowMs);
    },
  };
}

test('reports the leeches that gave data, at most once a minute and only after a change', () => {
  const { reputation, sent, runUntil } = makeTorrent({ private: false });
  reputation.recordTransfer(SEED, { received: 100 });
  runUntil(15);
  reputation.recordTransfer(LEECH, { received: 100 });
  runUntil(25);
  reputation.recordTransfer(PARTNER, { received: 20 });
  runUntil(300);
  expect(sent).toEqual([`20 s: ${LEECH}`, `80 s: ${LEECH},${PARTNER}`]);
});

test('reads two messages a minute, even if the peer repeats its handshake', () => {
  const { reputation, praise, handshake, runUntil } = makeTorrent({ private: false });
  praise('10.1.0.1');
  praise('10.1.0.2');
  runUntil(59);
  handshake();
  praise('10.1.0.3');
  expect(reputation.standings()).toMatchObject([{ peer: '10.1.0.2' }]);
  runUntil(60);
  praise('10.1.0.4');
  expect(reputation.standings()).toMatchObject([{ peer: '10.1.0.4' }]);
});

test.each([
  ['a private torrent', { private: true }],
  ['a magnet without metadata', undefined],
])('%s does not offer, send or read reports', (_, info) => {
  const { reputation, router, sent, praise, runUntil } = makeTorrent(info);
  reputation.recordTransfer(LEECH, { received: 100 });
  praise(SEED);
  runUntil(100);
  expect([router.offer().ids.size, sent.length, reputation.priorityOf(SEED)]).toEqual([0, 0, 0]);
});
