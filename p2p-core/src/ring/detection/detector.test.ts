import { describe, expect, it } from 'vitest';
import type { Claim, MemberId } from '../member.ts';
import { mulberry32 } from '../testing/world.ts';
import { defaultTiming } from '../timing.ts';
import { Detector, type DetectorOutput } from './detector.ts';

const members = Array.from({ length: 10 }, (_, index) => ({
  slot: `n${index}`,
  generation: 1,
  address: { host: '10.0.0.1', port: 1_000 + index },
  voter: true,
  admittedAtTerm: 0,
}));
const [self, victim, ...others] = members.map(({ slot, generation }): MemberId => ({ slot, generation }));

/**
 * Runs one detector in a ring of ten. The other members respond to pings after 10 ms, unless they are in
 * `mute`.
 */
class Harness {
  now = 0;
  readonly mute = new Set<string>();
  readonly log: { atMs: number; output: DetectorOutput }[] = [];
  readonly detector = new Detector(
    { random: { float: mulberry32(5), bytes: (length) => new Uint8Array(length) } },
    {
      self: self!,
      configuration: { version: 1, members },
      timing: defaultTiming,
      connectForEvidence: false,
    },
  );
  acting = false;
  #answers: { atMs: number; from: MemberId; seq: number }[] = [];

  constructor() {
    for (const member of members.slice(1)) this.take(this.detector.receiveGossip(0, member, []));
  }

  run(durationMs: number): void {
    const endMs = this.now + durationMs;
    for (;;) {
      const [answer] = this.#answers;
      const wakeMs = Math.max(this.now, this.detector.nextDueMs());
      const nextMs = Math.min(wakeMs, answer?.atMs ?? Number.POSITIVE_INFINITY);
      if (nextMs > endMs) break;
      this.now = nextMs;
      if (answer?.atMs === nextMs) {
        this.#answers.shift();
        this.receive(answer.from, []);
        this.take(this.detector.receive(this.now, answer.from, { kind: 'ack', seq: answer.seq }));
      } else this.take(this.detector.wake(this.now, this.acting));
    }
    this.now = endMs;
  }

  receive(from: MemberId, claims: readonly Claim[]): void {
    this.take(this.detector.receiveGossip(this.now, from, claims));
  }

  take(outputs: readonly DetectorOutput[]): void {
    for (const output of outputs) {
      this.log.push({ atMs: this.now, output });
      if (output.type !== 'send' || output.message.kind !== 'ping' || this.mute.has(output.to.slot)) continue;
      this.#answers.push({ atMs: this.now + 10, from: output.to, seq: output.message.seq });
    }
  }

  pinged(from: number): MemberId[] {
    return this.sent('ping', from).map(({ to }) => to);
  }

  sent(kind: string, fromMs = 0) {
    return this.log.flatMap(({ atMs, output }) =>
      atMs >= fromMs && output.type === 'send' && output.message.kind === kind
        ? [{ atMs, to: output.to }]
        : [],
    );
  }

  standings(of: MemberId): [number, string][] {
    return this.log.flatMap(({ atMs, output }) =>
      output.type === 'changed' && output.member.slot === of.slot
        ? [[Math.round(atMs), output.standing]]
        : [],
    );
  }
}

function accusation(accuser: MemberId, silentMs: number): Claim {
  return { member: victim!, incarnation: 0, standing: 'suspect', accuser, silentMs };
}

describe('probing', () => {
  it('pings the successor every interval and every other member once per cycle', () => {
    const harness = new Harness();
    harness.run(9 * defaultTiming.probeIntervalMs - 1);
    const pinged = harness.pinged(0).map(({ slot }) => slot);
    expect(pinged.filter((slot) => slot === 'n1').length).toBe(9);
    for (const { slot } of others) expect(pinged.filter((each) => each === slot).length, slot).toBe(1);
  });

  it('retries through random other members before it suspects a member', () => {
    const harness = new Harness();
    harness.run(5_000);
    harness.mute.add('n1');
    harness.run(3_000);
    const [[suspectedMs]] = harness.standings(victim!) as [[number, string]];
    const relays = harness.sent('ping-request', 5_000);
    expect(suspectedMs - relays[0]!.atMs).toBeGreaterThan(300);
    expect(relays.length).toBeGreaterThanOrEqual(3);
    expect(new Set(relays.map(({ to }) => to.slot)).size).toBeGreaterThan(3);
    expect(relays.every(({ to }) => to.slot !== 'n1')).toBe(true);
  });

  it('sends two pings per interval and no gossip when idle', () => {
    const harness = new Harness();
    harness.run(30_000);
    const sent = harness.log.filter(({ atMs, output }) => atMs >= 10_000 && output.type === 'send').length;
    expect(sent).toBeLessThanOrEqual(2 * 40 + 3);
    expect(harness.detector.gossip(harness.now, victim!)).toEqual([]);
  });
});

describe('death by silence', () => {
  it('takes longer without confirmations', () => {
    const alone = new Harness();
    alone.run(5_000);
    alone.mute.add('n1');
    alone.run(15_000);
    const confirmed = new Harness();
    confirmed.run(5_000);
    confirmed.mute.add('n1');
    confirmed.run(2_000);
    for (const accuser of others.slice(0, 3)) confirmed.receive(accuser, [accusation(accuser, 1_500)]);
    confirmed.run(13_000);
    const [aloneMs, confirmedMs] = [alone, confirmed].map((harness) => {
      const [suspected, silent] = harness.standings(victim!);
      expect([suspected![1], silent![1]]).toEqual(['suspect', 'silent']);
      return silent![0] - 5_000;
    });
    expect(confirmedMs).toBeGreaterThanOrEqual(6_000);
    expect(confirmedMs).toBeLessThan(7_000);
    expect(aloneMs).toBeGreaterThanOrEqual(8_400);
    expect(aloneMs).toBeLessThan(9_500);
  });

  it('is not declared for a responsive member, even if all others accuse it', () => {
    const harness = new Harness();
    harness.run(5_000);
    for (let second = 0; second < 20; second += 1) {
      for (const accuser of others) harness.receive(accuser, [accusation(accuser, 60_000)]);
      for (const accuser of others)
        harness.receive(accuser, [{ ...accusation(accuser, 60_000), standing: 'silent' }]);
      harness.run(1_000);
    }
    expect(harness.standings(victim!).some(([, standing]) => standing === 'silent')).toBe(false);
  });

  it('is delayed if an accuser reports a shorter silence', () => {
    const harness = new Harness();
    harness.run(5_000);
    harness.mute.add('n1');
    harness.run(4_000);
    for (const accuser of others.slice(0, 3)) harness.receive(accuser, [accusation(accuser, 1_000)]);
    harness.run(11_000);
    const silentMs = harness.standings(victim!).find(([, standing]) => standing === 'silent')![0];
    expect(silentMs - 8_000).toBeGreaterThanOrEqual(6_000);
    expect(silentMs - 8_000).toBeLessThan(6_600);
  });

  it('is not declared by an isolated node unless it holds the lease', () => {
    for (const acting of [false, true]) {
      const harness = new Harness();
      harness.acting = acting;
      harness.run(5_000);
      for (const { slot } of members) harness.mute.add(slot);
      harness.run(60_000);
      expect(
        harness.log.some(({ output }) => output.type === 'changed' && output.standing === 'silent'),
      ).toBe(acting);
    }
  });

  it("leads to redeployment only after the leader's final check fails", () => {
    const harness = new Harness();
    harness.acting = true;
    harness.run(5_000);
    harness.mute.add('n1');
    harness.run(2_000);
    for (const accuser of others.slice(0, 3)) harness.receive(accuser, [accusation(accuser, 1_500)]);
    harness.run(4_500);
    expect([...harness.detector.deaths(harness.now)]).toEqual([]);
    harness.run(1_500);
    const [, [silentAtMs]] = harness.standings(victim!) as [unknown, [number, string]];
    const calls = harness.sent('ping', silentAtMs - 1_000).filter(({ to }) => to.slot === 'n1');
    expect(calls.length).toBeGreaterThanOrEqual(8);
    expect([...harness.detector.deaths(harness.now)]).toMatchObject([{ member: victim, cause: 'silence' }]);
    // Any message from the member cancels the redeployment, even without a refutation.
    harness.receive(victim!, []);
    expect([...harness.detector.deaths(harness.now)]).toEqual([]);
  });
});

describe('a paused node', () => {
  it('does not count the pause as silence of others, and announces that it is alive', () => {
    const harness = new Harness();
    harness.run(5_000);
    harness.mute.add('n1');
    harness.run(2_000);
    harness.now += 30_000;
    harness.take(harness.detector.handlePause(harness.now, 30_000));
    const notified = harness.sent('news', harness.now).map(({ to }) => to);
    expect(notified.length).toBeGreaterThanOrEqual(5);
    expect(harness.detector.gossip(harness.now, notified[0]!)).toContainEqual({
      member: self,
      incarnation: 1,
      standing: 'alive',
    });
    harness.run(2_000);
    expect(harness.standings(victim!).some(([, standing]) => standing === 'silent')).toBe(false);
  });
});

describe('evidence of death', () => {
  it('is forwarded immediately, and only a higher incarnation revives the member', () => {
    const harness = new Harness();
    harness.run(5_000);
    harness.receive(others[0]!, [{ member: victim!, incarnation: 0, standing: 'dead' }]);
    expect(harness.sent('news', 5_000).length).toBe(3);
    expect(harness.standings(victim!)).toEqual([[5_000, 'dead']]);
    harness.receive(others[1]!, [accusation(others[1]!, 10)]);
    harness.receive(others[1]!, [{ member: victim!, incarnation: 0, standing: 'alive' }]);
    expect(harness.detector.standingOf(victim!)).toBe('dead');
    harness.receive(others[1]!, [{ member: victim!, incarnation: 1, standing: 'alive' }]);
    expect(harness.detector.standingOf(victim!)).toBe('alive');
  });
});

it('refutes every false claim about itself, but limits the rate of events', () => {
  const harness = new Harness();
  const claims = Array.from({ length: 30 }, (_, incarnation) => {
    return { member: self!, incarnation, standing: 'left' } as const;
  });
  harness.receive(victim!, claims);
  const notified = harness.log.filter(({ output }) => output.type === 'changed' && output.member === self);
  expect(notified).toHaveLength(1);
  const own = harness.detector.gossip(harness.now, others[0]!).find(({ member }) => member === self);
  expect(own).toMatchObject({ standing: 'alive', incarnation: 30 });
});
