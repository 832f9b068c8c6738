import type { Address, Host, HttpInit } from '@skep/host';
import { expect, test } from 'vitest';
import { type EncodableValue, encodeBencode } from '../../wire/bencode.ts';
import { AnnounceLimit } from './announce-limit.ts';
import { TrackerAnnouncer, type TrackerAnnouncerOptions } from './index.ts';

/** A Host with virtual time and scripted trackers. Records each request in `transcript`. */
class FakeHost {
  now = 0;
  readonly transcript: string[] = [];
  responses = new Map<string, EncodableValue | 'hang' | 'refuse'>();
  readonly #timers = new Set<{ at: number; callback: () => void }>();

  readonly host = {
    clock: {
      now: () => this.now,
      wallTime: () => this.now,
      setTimer: (delayMs: number, callback: () => void) => {
        const timer = { at: this.now + delayMs, callback };
        this.#timers.add(timer);
        return { cancel: () => this.#timers.delete(timer) };
      },
    },
    random: { float: () => 0.5, bytes: (length: number) => new Uint8Array(length).fill(0xab) },
    http: { fetch: (url: string, init?: HttpInit) => this.#fetch(url, init) },
  } as unknown as Host;

  get timerCount(): number {
    return this.#timers.size;
  }

  /** Runs all timers that are due up to `time`. */
  async runTo(time: number): Promise<void> {
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve));
      const [next] = [...this.#timers]
        .filter(({ at }) => at <= time)
        .sort((left, right) => left.at - right.at);
      if (next === undefined) break;
      this.#timers.delete(next);
      this.now = next.at;
      next.callback();
    }
    this.now = time;
  }

  async #fetch(url: string, init?: HttpInit): Promise<Response> {
    const { host, searchParams } = new URL(url.replace(/info_hash=[^&]*&peer_id=[^&]*&/, ''));
    const field = (name: string) => (searchParams.has(name) ? ` ${name}=${searchParams.get(name)}` : '');
    this.transcript.push(
      `${this.now / 1000} ${host}${field('event')}${field('left')}${field('numwant')}${field('trackerid')}`,
    );
    const response = this.responses.get(host) ?? 'refuse';
    if (response === 'refuse') throw new Error('refused');
    if (response !== 'hang') return new Response(encodeBencode(response) as Uint8Array<ArrayBuffer>);
    return new Promise((_, reject) => {
      const fail = () => reject(new Error('aborted or timed out'));
      init?.signal?.addEventListener('abort', fail);
      this.host.clock.setTimer(init?.timeoutMs ?? 0, fail);
    });
  }
}

function announcerOn(fake: FakeHost, trackers: string[][], more: Partial<TrackerAnnouncerOptions> = {}) {
  const peers: Address[] = [];
  let leftBytes = 100;
  const announcer = new TrackerAnnouncer(fake.host, {
    infoHash: new Uint8Array(20),
    peerId: new Uint8Array(20),
    port: 6881,
    trackers,
    counts: () => ({ uploadedBytes: 0, downloadedBytes: 0, leftBytes }),
    onPeers: (found) => peers.push(...found),
    ...more,
  });
  return {
    announcer,
    peers,
    complete: () => {
      leftBytes = 0;
      announcer.completed();
    },
  };
}

test('announces each stage of a download and falls back to a working tracker', async () => {
  const fake = new FakeHost();
  fake.responses.set('b', { interval: 600, peers: Uint8Array.of(1, 2, 3, 4, 0, 5), 'tracker id': 'T' });
  const { announcer, peers, complete } = announcerOn(fake, [
    ['wss://u:1'],
    ['http://a/announce'],
    ['http://b/announce'],
  ]);
  await fake.runTo(700_000);
  complete();
  await fake.runTo(800_000);
  await announcer.stop();
  await fake.runTo(9_000_000);
  expect(fake.transcript).toEqual([
    '0 a event=started left=100 numwant=80',
    '0 b event=started left=100 numwant=80',
    '600 a event=started left=100 numwant=80',
    '600 b left=100 numwant=80 trackerid=T',
    '700 a event=started left=0 numwant=80',
    '700 b event=completed left=0 numwant=80 trackerid=T',
    '800 b event=stopped left=0 numwant=0 trackerid=T',
  ]);
  expect(peers).toEqual(Array(3).fill({ host: '1.2.3.4', port: 5 }));
  expect(fake.timerCount).toBe(0);
});

test('sends completed immediately and only once', async () => {
  const fake = new FakeHost();
  fake.responses.set('a', { interval: 600, peers: '' });
  const { announcer, complete } = announcerOn(fake, [['http://a/announce']]);
  await fake.runTo(10_000);
  complete();
  await fake.runTo(20_000);
  expect(fake.transcript).toEqual([
    '0 a event=started left=100 numwant=80',
    '10 a event=completed left=0 numwant=80',
  ]);
  await announcer.stop();
});

test('sends completed even if stopped right after the download finishes', async () => {
  const fake = new FakeHost();
  fake.responses.set('a', { interval: 600, peers: '' });
  const { announcer, complete } = announcerOn(fake, [['http://a/announce']]);
  await fake.runTo(10_000);
  complete();
  await announcer.stop();
  expect(fake.transcript.slice(1)).toEqual([
    '10 a event=completed left=0 numwant=80',
    '10 a event=stopped left=0 numwant=0',
  ]);
});

test('reports refusals, timeouts and warnings', async () => {
  const fake = new FakeHost();
  fake.responses.set('a', { 'failure reason': 'unregistered' });
  fake.responses.set('b', 'hang');
  fake.responses.set('c', { interval: 60, 'warning message': 'slow down', peers: '' });
  const outcomes: string[] = [];
  const { announcer } = announcerOn(fake, [['http://a/x'], ['http://b/x'], ['http://c/x']], {
    onOutcome: (url, outcome) =>
      outcomes.push(`${fake.now} ${url} ${'code' in outcome ? outcome.code : outcome.warning}`),
  });
  await fake.runTo(45_000);
  expect(outcomes).toEqual([
    '0 http://a/x refused',
    '45000 http://b/x unreachable',
    '45000 http://c/x slow down',
  ]);
  await announcer.stop();
});

test('stop aborts a pending announce and waits at most 3 s for an unresponsive tracker', async () => {
  const fake = new FakeHost();
  fake.responses.set('a', 'hang');
  const { announcer, peers } = announcerOn(fake, [['http://a/announce']]);
  await fake.runTo(1000);
  let stopped = false;
  const stopping = announcer.stop().then(() => {
    stopped = true;
  });
  await fake.runTo(3999);
  expect(stopped).toBe(false);
  await fake.runTo(4000);
  await stopping;
  await announcer.stop();
  expect(fake.transcript).toEqual([
    '0 a event=started left=100 numwant=80',
    '1 a event=stopped left=100 numwant=0',
  ]);
  expect(peers).toEqual([]);
});

test('a thousand idle seeds neither flood a tracker, nor delay a download or the shutdown', async () => {
  const fake = new FakeHost();
  fake.responses.set('a', { interval: 600, peers: new Uint8Array() });
  const limit = new AnnounceLimit(fake.host.clock);
  const counts = () => ({ uploadedBytes: 0, downloadedBytes: 0, leftBytes: 0 });
  const all = Array.from({ length: 1_000 }, () =>
    announcerOn(fake, [['http://a/announce']], { limit, counts }),
  );
  all.push(announcerOn(fake, [['http://a/announce']], { limit }));
  const count = (text: string) => fake.transcript.filter((line) => line.includes(text)).length;
  await fake.runTo(10_000);
  expect([count('left=0'), count('left=100')]).toEqual([250, 1]);

  const stopped = Promise.all(all.map(({ announcer }) => announcer.stop()));
  await fake.runTo(14_000);
  await stopped;
  expect(count('event=stopped left=100')).toBe(1);
  expect(count('event=stopped left=0')).toBe(250);
  expect([count('event=started'), fake.timerCount]).toEqual([251, 0]);
});

test('a tracker that has gone silent gets 24 final announces, and delays the shutdown by 3 s', async () => {
  const fake = new FakeHost();
  fake.responses.set('a', { interval: 600, peers: new Uint8Array() });
  const limit = new AnnounceLimit(fake.host.clock);
  const all = Array.from({ length: 100 }, () => announcerOn(fake, [['http://a/announce']], { limit }));
  await fake.runTo(10_000);
  fake.responses.set('a', 'hang');
  const stopped = Promise.all(all.map(({ announcer }) => announcer.stop()));
  await fake.runTo(13_000);
  await stopped;
  expect(fake.transcript.filter((line) => line.includes('event=stopped'))).toHaveLength(24);
});

test('a silent tracker gets eight announces at a time', async () => {
  const fake = new FakeHost();
  fake.responses.set('a', 'hang');
  const limit = new AnnounceLimit(fake.host.clock);
  for (let n = 0; n < 20; n++) announcerOn(fake, [['http://a/announce']], { limit });
  await fake.runTo(4_000);
  expect(fake.transcript).toHaveLength(8);
  await fake.runTo(6_000);
  expect(fake.transcript).toHaveLength(16);
});
