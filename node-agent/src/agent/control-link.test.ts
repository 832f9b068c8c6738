/** Tests ControlLink against a scripted control API in virtual time. */
import { JoinRequest, LAMPORT_HEADER, lamportOf, Report, type ReportAnswer } from '@skep/contract';
import { LamportClock } from '@skep/p2p-core/ring';
import { type SimHost, SimWorld } from '@skep/sim';
import { beforeEach, describe, expect, it } from 'vitest';
import { ControlLink, type LinkEnd } from './control-link.ts';

const apiAddress = { host: '10.0.0.1', port: 80 };
const AGENT_ADDRESS = '10.0.0.2';
const REPORT_INTERVAL_MS = 1_000;
const ORPHAN_MS = 20_000;

function problem(status: number, code: string): Response {
  return Response.json(
    { type: 'about:blank', title: code, status, code, detail: `it is ${code}` },
    { status },
  );
}

describe('the link to the control API', () => {
  let world: SimWorld;
  let api: SimHost;
  let agent: SimHost;
  let link: ControlLink;
  let lamport: LamportClock;
  let joins: JoinRequest[];
  let reports: Report[];
  let applied: string[];
  let ends: LinkEnd[];
  let applyFailures: number;
  let applyMs: number;
  let errors: string[];
  let recoveries: number[];
  let onRequest: (request: Request) => void;
  let onJoin: () => Response | Promise<Response>;
  let onReport: (report: Report) => Response | Promise<Response>;

  const answer = (part: Partial<ReportAnswer> = {}) =>
    Response.json({ revision: '', eventsTaken: 0, lamport: 0, ...part });
  /** Delays the response like the control API's long poll. */
  const held = (report: Report) =>
    new Promise<Response>((resolve) => api.clock.setTimer(report.waitMs, () => resolve(answer())));

  const serve = () =>
    api.http.serve(apiAddress, async (request) => {
      const body = await request.json();
      onRequest(request);
      if (request.url.endsWith('/join')) {
        joins.push(JoinRequest.parse(body));
        return onJoin();
      }
      const report = Report.parse(body);
      reports.push(report);
      return onReport(report);
    });

  const newLink = (host: SimHost, joinSecret = 'ab'.repeat(32)) =>
    new ControlLink(
      {
        host,
        lamport,
        subject: {
          report: () => ({ state: 'serving', lamport: 0, dhtNodes: 0, torrents: [], events: [] }),
          apply: async (commands) => {
            applied.push(...commands.map(({ kind }) => kind));
            if (applyMs > 0) await new Promise<void>((done) => host.clock.setTimer(applyMs, done));
            if (applied.length <= applyFailures) throw new Error('the disk is full');
          },
          onResponse: () => undefined,
          reachable: () => undefined,
        },
      },
      {
        apiUrl: 'http://10.0.0.1:80',
        cluster: 'bees',
        machine: { slot: 'peer-1', generation: 1 },
        attempt: 1,
        joinSecret,
        tokenDirectory: '/machine',
        reportIntervalMs: REPORT_INTERVAL_MS,
        orphanMs: ORPHAN_MS,
        onEnd: (end) => ends.push(end),
        onError: (what, message) => errors.push(`${what}: ${message}`),
        onRecovery: (failures) => recoveries.push(failures),
      },
    );

  beforeEach(async () => {
    world = new SimWorld({ seed: 1, network: { latencyMs: 5 } });
    api = world.createHost({ address: apiAddress.host });
    agent = world.createHost({ address: AGENT_ADDRESS });
    lamport = new LamportClock();
    joins = [];
    reports = [];
    applied = [];
    ends = [];
    applyFailures = 0;
    applyMs = 0;
    errors = [];
    recoveries = [];
    onRequest = () => undefined;
    onJoin = () => Response.json({ machine: { slot: 'peer-1', generation: 1 } });
    onReport = held;
    await world.complete(serve());
    link = newLink(agent);
  });

  it('joins, then reports at its interval', async () => {
    link.start();
    await world.run({ untilMs: 10_500 });
    expect(joins).toHaveLength(1);
    expect(reports.length).toBeGreaterThanOrEqual(9);
    expect(reports.length).toBeLessThanOrEqual(11);
  });

  it('sends Lamport timestamps and merges those in responses', async () => {
    const stamps: number[] = [];
    onRequest = (request) => stamps.push(lamportOf(request.headers)!);
    onReport = () => {
      const response = answer();
      response.headers.set(LAMPORT_HEADER, String(1_000 * reports.length));
      return response;
    };
    link.start();
    await world.run({ untilMs: 100 });
    const [join, first, second, third] = stamps;
    expect(join).toBe(1);
    expect(first).toBe(2);
    expect(second).toBeGreaterThan(1_000);
    expect(third).toBeGreaterThan(2_000);
    expect(lamport.time).toBeGreaterThan(1_000 * (reports.length - 1));
  });

  it('ignores a token that an earlier machine left on its disk', async () => {
    link.start();
    await world.run({ untilMs: 500 });
    agent.crash();
    newLink(agent.restart(), 'cd'.repeat(32)).start();
    await world.run({ untilMs: 1_000 });
    expect(new Set(joins.map(({ tokenSha256 }) => tokenSha256)).size).toBe(2);
  });

  it('retries a failed join with the same token', async () => {
    onJoin = () =>
      joins.length < 3
        ? new Response('lost', { status: 502 })
        : Response.json({ machine: { slot: 'peer-1', generation: 1 } });
    link.start();
    await world.run({ untilMs: 5_000 });
    expect(joins).toHaveLength(3);
    expect(new Set(joins.map(({ tokenSha256 }) => tokenSha256)).size).toBe(1);
    expect(reports.length).toBeGreaterThan(0);
  });

  it('keeps reporting at its interval while commands take long to apply', async () => {
    applyMs = 10_000;
    onReport = (report) =>
      report.revision === 'a'
        ? held(report)
        : answer({ revision: 'a', commands: [{ kind: 'stop', reason: 'drained' }] });
    link.start();
    await world.run({ untilMs: 9_900 });
    expect(reports.length).toBeGreaterThanOrEqual(9);
    expect(reports.length).toBeLessThanOrEqual(11);
    expect(reports.at(-1)!.revision).toBe('');
    await world.run({ untilMs: 10_200 });
    expect(reports.at(-1)!.revision).toBe('a');
    expect(applied).toEqual(['stop']);
  });

  it('is not orphaned while responses begin, even if their commands take too long to arrive', async () => {
    onReport = () => new Response(new ReadableStream(), { headers: { [LAMPORT_HEADER]: '1' } });
    link.start();
    await world.run({ untilMs: 3 * ORPHAN_MS });
    expect(errors).toHaveLength(1);
    expect(ends).toEqual([]);
  });

  it('says once that its reports work again after an outage', async () => {
    onReport = (report) => ([3, 4, 5].includes(reports.length) ? problem(503, 'unavailable') : held(report));
    link.start();
    await world.run({ untilMs: 15_000 });
    expect(errors).toHaveLength(1);
    expect(recoveries).toEqual([3]);
  });

  it('applies each revision of the commands once', async () => {
    onReport = (report) =>
      report.revision === 'r1'
        ? held(report)
        : answer({ revision: 'r1', commands: [{ kind: 'bootstrap-from', addresses: [] }] });
    link.start();
    await world.run({ untilMs: 5_000 });
    expect(applied).toEqual(['bootstrap-from']);
    expect(reports.at(-1)!.revision).toBe('r1');
  });

  it('interrupts a long poll to send an urgent report', async () => {
    link.start();
    await world.run({ untilMs: 2_500 });
    const before = reports.length;
    link.reportNow();
    await world.run({ untilMs: 2_600 });
    expect(reports.slice(before).map(({ waitMs }) => waitMs)).toEqual([0, REPORT_INTERVAL_MS]);
  });

  it('uses the interval of the last response, or else the configured one', async () => {
    onReport = (report) => (reports.length === 1 ? answer({ reportIntervalMs: 3_000 }) : held(report));
    link.start();
    await world.run({ untilMs: 3_500 });
    expect(reports.map(({ waitMs }) => waitMs)).toEqual([REPORT_INTERVAL_MS, 3_000, REPORT_INTERVAL_MS]);
  });

  it('recovers from an outage shorter than orphanMs', async () => {
    link.start();
    await world.run({ untilMs: 2_000 });
    const heal = world.partition([apiAddress.host], [AGENT_ADDRESS]);
    await world.run({ untilMs: 2_000 + ORPHAN_MS - 2_000 });
    heal();
    const before = reports.length;
    await world.run({ untilMs: 60_000 });
    expect(ends).toEqual([]);
    expect(reports.length).toBeGreaterThan(before + 20);
  });

  it('stops as "orphaned" after orphanMs without a response', async () => {
    link.start();
    await world.run({ untilMs: 2_000 });
    api.crash();
    await world.run({ untilMs: 2_000 + ORPHAN_MS - REPORT_INTERVAL_MS - 100 });
    expect(ends).toEqual([]);
    await world.run({ untilMs: 2_000 + ORPHAN_MS + 8_000 });
    expect(ends).toEqual(['orphaned']);
  });

  it('retries within a second in a small cluster', async () => {
    onReport = () => problem(503, 'store-unavailable');
    link.start();
    await world.run({ untilMs: 10_000 });
    expect(reports.length).toBeGreaterThan(10);
  });

  describe('in a large cluster', () => {
    const RAISED_MS = 2_000;
    const raised = () => answer({ reportIntervalMs: RAISED_MS });
    const heldLonger = ({ waitMs }: Report) =>
      new Promise<Response>((resolve) => api.clock.setTimer(waitMs, () => resolve(raised())));

    it('retries one error at once, and then less often than it would report', async () => {
      onReport = () => (reports.length === 1 ? raised() : problem(503, 'store-unavailable'));
      link.start();
      await world.run({ untilMs: 300 });
      expect(reports).toHaveLength(3);
      await world.run({ untilMs: 30 * RAISED_MS });
      expect(reports.length).toBeLessThan(3 + 20);
    });

    it('keeps its connection for five more intervals if an answer is late', async () => {
      onReport = () => (reports.length === 1 ? raised() : new Promise(() => {}));
      link.start();
      await world.run({ untilMs: 6 * RAISED_MS - 100 });
      expect([errors.length, reports.length]).toEqual([0, 2]);
      await world.run({ untilMs: 6 * RAISED_MS + 1_000 });
      expect([errors.length, reports.length]).toEqual([1, 3]);
    });

    it('does not count a delay that the control API announced toward orphanMs', async () => {
      const delayMs = 2 * ORPHAN_MS;
      onReport = () => answer({ reportIntervalMs: RAISED_MS, delayMs });
      link.start();
      await world.run({ untilMs: 100 });
      api.crash();
      api = api.restart();
      await world.run({ untilMs: delayMs + ORPHAN_MS - 1_000 });
      expect(ends).toEqual([]);
      await world.run({ untilMs: delayMs + ORPHAN_MS + 10_000 });
      expect(ends).toEqual(['orphaned']);
    });

    it.each([
      [ORPHAN_MS - 1_500, []],
      [ORPHAN_MS + 1_500, ['orphaned']],
    ])('keeps to orphanMs in an outage of %i ms', async (outageMs, expected) => {
      onReport = heldLonger;
      link.start();
      await world.run({ untilMs: 1_100 });
      api.crash();
      api = api.restart();
      await world.run({ untilMs: 1_000 + outageMs });
      const before = reports.length;
      await world.complete(serve());
      await world.run({ untilMs: 1_000 + ORPHAN_MS });
      expect(reports.length > before).toBe(expected.length === 0);
      expect(ends).toEqual(expected);
    });
  });

  it('keeps running while the control API returns errors', async () => {
    link.start();
    await world.run({ untilMs: 2_000 });
    onReport = () => problem(503, 'store-unavailable');
    await world.run({ untilMs: 2_000 + 3 * ORPHAN_MS });
    expect(ends).toEqual([]);
    onReport = held;
    const before = reports.length;
    await world.run({ untilMs: 10_000 + 3 * ORPHAN_MS });
    expect(reports.length).toBeGreaterThan(before + 4);
  });

  it('keeps running and retries if commands fail', async () => {
    applyFailures = 3 * (ORPHAN_MS / REPORT_INTERVAL_MS);
    onReport = (report) =>
      report.revision === 'r1'
        ? held(report)
        : answer({ revision: 'r1', commands: [{ kind: 'bootstrap-from', addresses: [] }] });
    link.start();
    await world.run({ untilMs: 2 * ORPHAN_MS });
    expect(ends).toEqual([]);
    expect(errors).toEqual(['the commands cannot be applied: the disk is full']);
    await world.run({ untilMs: 4 * ORPHAN_MS });
    expect(applied).toHaveLength(applyFailures + 1);
    expect(reports.at(-1)!.revision).toBe('r1');
  });

  it('keeps running after its process was paused for longer than orphanMs', async () => {
    link.start();
    await world.run({ untilMs: 2_000 });
    agent.pause();
    await world.run({ untilMs: 2_000 + 3 * ORPHAN_MS });
    agent.resume();
    const before = reports.length;
    await world.run({ untilMs: 2_000 + 4 * ORPHAN_MS });
    expect(ends).toEqual([]);
    expect(reports.length).toBeGreaterThan(before);
  });

  it.each([
    ['its generation has been replaced', 410, 'generation-over', 'over'],
    ['its cluster was deleted', 404, 'not-found', 'over'],
    ['it is denied access', 403, 'join-refused', 'refused'],
  ])('stops when %s', async (_, status, code, end) => {
    onReport = () => problem(status, code);
    link.start();
    await world.run({ untilMs: 5_000 });
    expect(ends).toEqual([end]);
    expect(reports).toHaveLength(1);
  });

  it('rejoins with the same token after a 401 response', async () => {
    onReport = (report) => (reports.length === 1 ? problem(401, 'unauthorized') : held(report));
    link.start();
    await world.run({ untilMs: 5_000 });
    expect(joins).toHaveLength(2);
    expect(joins[0]!.tokenSha256).toBe(joins[1]!.tokenSha256);
    expect(ends).toEqual([]);
  });
});
