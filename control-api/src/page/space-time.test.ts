/** Tests the lines and arrows of the space-time diagram, and its escaping of text from machines. */
import type { ClusterEvent } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import { adminToken, createWorld, viewerToken } from '../testing/world.ts';
import { lanesOf, livesOf } from './lives.ts';
import { spaceTimeDiagram } from './space-time.ts';

type EventSpec = readonly [kind: string, machine?: string, data?: ClusterEvent['data']];

/** Builds events in merged order, with consecutive Lamport timestamps. */
function log(...details: readonly EventSpec[]): ClusterEvent[] {
  return details.map(([kind, machine, data = {}], index) => {
    const [slot, generation] = machine?.split('@') ?? [];
    return {
      sequence: index + 1,
      cluster: 'bees',
      atMs: 1_000 * index,
      kind,
      lamport: index + 1,
      data,
      ...(slot === undefined ? {} : { slot, generation: Number(generation) }),
    };
  });
}

const count = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].length;

/** Throws if elements are not properly nested and closed, or if text contains unescaped markup. */
function checkWellFormed(xml: string): void {
  const open: string[] = [];
  let rest = xml;
  for (const [whole, text, end, name, , empty] of xml.matchAll(
    /([^<]*)<(\/?)([a-z]+)((?:\s[\w:-]+="[^"<&]*")*)\s*(\/?)>/gi,
  )) {
    expect(text).toMatch(/^(?:[^&]|&(?:amp|lt|gt|quot);)*$/);
    if (end) expect(open.pop()).toBe(name);
    else if (!empty) open.push(name!);
    rest = rest.slice(whole!.length);
  }
  expect(open).toEqual([]);
  expect(rest.trim()).toBe('');
}

describe('machine lifetimes', () => {
  it('run from launch to exit, with a "fenced" phase between replacement and confirmed stop', () => {
    const events = log(
      ['node-launched', 'bootstrap-1@1'],
      ['node-joined', 'bootstrap-1@1'],
      ['node-serving', 'bootstrap-1@1'],
      ['redeployment-accepted', 'bootstrap-1@2'],
      ['generation-gone', 'bootstrap-1@1'],
      ['node-launched', 'bootstrap-1@2'],
      ['node-joined', 'bootstrap-1@2'],
      ['node-dead', 'bootstrap-1@2'],
      ['redeployment-accepted', 'bootstrap-1@3'],
    );
    expect(
      livesOf(events).map(({ generation, phase, fromRow, toRow }) => [generation, phase, fromRow, toRow]),
    ).toEqual([
      [1, 'starting', 0, 1],
      [1, 'alive', 1, 3],
      [1, 'fenced', 3, 4],
      [2, 'starting', 3, 6],
      [2, 'alive', 6, 7],
      [3, 'starting', 8, 9],
    ]);
  });

  it('start at row -1 if they predate the log, and do not restart after an exit', () => {
    const events = log(
      ['elected', 'bootstrap-2@4', { term: 1 }],
      ['node-dead', 'bootstrap-2@4', { evidence: 'exited' }],
      ['member-suspected', 'bootstrap-2@4', { member: 'bootstrap-1@1' }],
      ['redeployment-accepted', 'bootstrap-1@2', { from: 1 }],
    );
    expect(livesOf(events)).toEqual([
      { slot: 'bootstrap-2', generation: 4, phase: 'alive', fromRow: -1, toRow: 1 },
      { slot: 'bootstrap-1', generation: 1, phase: 'alive', fromRow: -1, toRow: 3 },
      { slot: 'bootstrap-1', generation: 1, phase: 'fenced', fromRow: 3, toRow: 4 },
      { slot: 'bootstrap-1', generation: 2, phase: 'starting', fromRow: 3, toRow: 4 },
    ]);
  });

  it('have one lane per slot, sorted by role and number, after the control API’s lane', () => {
    const events = log(['elected', 'bootstrap-10@1'], ['elected', 'peer-1@1'], ['elected', 'bootstrap-9@2']);
    expect(lanesOf(events)).toEqual(['control-api', 'bootstrap-9', 'bootstrap-10', 'peer-1']);
  });
});

describe('the diagram', () => {
  it('has one dot per event and one arrow per cause on another node', () => {
    const svg = spaceTimeDiagram(
      log(
        ['election-started', 'bootstrap-1@1', { term: 1, phase: 'vote' }],
        ['vote-granted', 'bootstrap-2@1', { term: 1, candidate: 'bootstrap-1@1' }],
        ['elected', 'bootstrap-1@1', { term: 1 }],
        ['lease-granted', 'bootstrap-1@1', { term: 1 }],
        ['agent-lease-granted', 'bootstrap-1@1', { term: 1, durationMs: 5_000 }],
        ['vote-granted', 'bootstrap-3@1', { term: 9, candidate: 'bootstrap-1@1' }],
      ),
      'bees',
    );
    checkWellFormed(svg);
    const [, drawn] = svg.split('</style>');
    // The legend adds five dots and one arrow.
    expect(count(drawn!, /class="dot"/g)).toBe(5 + 6);
    expect(count(drawn!, /class="arrow"/g)).toBe(1 + 3);
    expect(svg).toContain('prefers-color-scheme:dark');
  });

  it('escapes text from machines and truncates it to one line', () => {
    const hostile = '</text><script>alert(1)</script>&"\u0000\u202e\ud800';
    const svg = spaceTimeDiagram(
      log(['agent-story', 'peer-1@1', { name: hostile, long: 'x'.repeat(400) }]),
      hostile,
      hostile,
    );
    checkWellFormed(svg);
    expect(svg).not.toContain('<script');
    // biome-ignore lint/suspicious/noControlCharactersInRegex: the test checks for control characters
    expect(svg).not.toMatch(/[\u0000\u202e\ud800]/);
    expect(svg).toContain('x…</tspan>');
    // The tooltip has the full text.
    expect(svg).toContain('x'.repeat(400));
  });

  it('is well-formed without events', () => {
    checkWellFormed(spaceTimeDiagram([], 'bees', 'no events'));
  });

  it('is served by the control API for the newest events or for those after a sequence number', async () => {
    const world = await createWorld();
    const params = { cluster: 'bees' };
    await world.client(adminToken).createCluster({ body: { name: 'bees', bootstrap: 1, peers: 1 } });
    await (await world.agent('bootstrap-1')).serve();
    const events = await world.client(viewerToken).listEvents({ params });
    const newest = events.at(-1)!.sequence;
    const draw = async (query: { after?: number; limit?: number }) => {
      const answer = await world.client(viewerToken).drawEvents({ params, query });
      expect(answer.headers.get('content-type')).toMatch(/^image\/svg\+xml/);
      return answer.text();
    };
    const svg = await draw({ limit: 2 });
    checkWellFormed(svg);
    expect(svg).toContain(`events ${newest - 1} to ${newest} of ${newest}`);
    expect(await draw({ after: 0, limit: 1 })).toContain(`events 1 to 1 of ${newest}`);
    expect(await draw({ after: newest })).toContain('no events');
    await Promise.all([world.api.stop(), world.advance(2_000)]);
  });
});

it('stays small if a machine fills its events with text', () => {
  const data = Object.fromEntries(Array.from({ length: 32 }, (_, key) => [key, '&'.repeat(400)]));
  expect(spaceTimeDiagram(log(['noise', 'peer-1@1', data]), 'bees').length).toBeLessThan(10_000);
});
