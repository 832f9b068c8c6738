import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { EventStreamParser } from './server-sent-events.ts';

describe('the parser', () => {
  const stream =
    ': hello\r\nid: 7\nevent: event\ndata: {"a":1}\n\nevent: nodes\r\ndata:[]\ndata: x\n\ndata\n\n: end\n\n';
  const expected = [
    { type: 'event', data: '{"a":1}' },
    { type: 'nodes', data: '[]\nx' },
    { type: 'message', data: '' },
  ];

  it('returns the same events for any chunk boundaries', () => {
    fc.assert(
      fc.property(fc.array(fc.nat({ max: stream.length }), { maxLength: 12 }), (cuts) => {
        const parser = new EventStreamParser();
        const edges = [0, ...cuts.sort((a, b) => a - b), stream.length];
        const events = edges.slice(1).flatMap((end, index) => parser.push(stream.slice(edges[index], end)));
        expect(events).toEqual(expected);
      }),
    );
  });

  it('rejects a line that is too long', { tags: ['slow'] }, () => {
    const parser = new EventStreamParser();
    expect(() => {
      for (let i = 0; i < 10; i++) parser.push('x'.repeat(4_000_000));
    }).toThrow(RangeError);
  });
});
