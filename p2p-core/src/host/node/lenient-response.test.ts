import fc from 'fast-check';
import { expect, test } from 'vitest';
import { HostError } from '../host.ts';
import { LenientResponse } from './lenient-response.ts';

test('arbitrary input in arbitrary chunks yields a response or a HostError', () => {
  const line = fc.constantFrom(
    'HTTP/1.1 200 OK',
    'HTTP/1.1 100 C',
    'Content-Length: 5',
    'Content-Length: 99999999999999999999',
    'Transfer-Encoding: chunked',
    'ffffffffffff',
    '-3',
    '2',
    '',
    ':',
  );
  const part = fc.oneof(line, fc.string({ unit: 'binary', maxLength: 9 }));
  fc.assert(
    fc.property(fc.array(part, { maxLength: 12 }), fc.array(fc.nat(100), { maxLength: 5 }), (parts, cuts) => {
      const bytes = Buffer.from(parts.join('\n'));
      const edges = [0, ...cuts.sort((a, b) => a - b), bytes.length];
      const answer = new LenientResponse();
      try {
        for (const [index, end] of edges.slice(1).entries()) answer.push(bytes.subarray(edges[index], end));
      } catch (error) {
        expect(error).toBeInstanceOf(HostError);
      }
      expect(answer.body?.length ?? 0).toBeLessThanOrEqual(bytes.length);
    }),
    { numRuns: 500 },
  );
});

test.each([
  '200 OK\r\nTransfer-Encoding:\r\n chunked\r\n\r\n7\r\nd1:a0:e\r\n0\r\n',
  '200 OK\nTransfer-Encoding: chunked\nTransfer-Encoding: identity\n\n7\nd1:a0:e\n0\n',
  '200 OK\nContent-Length: 7\nX: y\n Transfer-Encoding: chunked\n\nd1:a0:e',
  '100 Continue\nTransfer-Encoding: chunked\n\nHTTP/1.1 200 OK\nContent-Length: 7\n\nd1:a0:e',
  '200 OK\nContent-Range: bytes 0-6/7\n\nd1:a0:e',
  '200 OK\nContent-Range: 0-6/7\n\nd1:a0:e',
  '200 OK\nContent-Length: 7\nTransfer-Encoding: chunked\n\nd1:a0:e',
  '200 OK\nContent-Length:\n 7\nd1: x\n\nd1:a0:e',
  '+0200 OK\nContent-Length: 7\n\nd1:a0:e',
  '200 OK\nContent-Length: 7\njunk\nd1:a0:e',
  '200 OK\nTransfer-Encoding: chunked\njunk\n7\nd1:a0:e\n0\n',
  '200 OK\nContent-Length: 7\njunk\n7\n\nd1:a0:e',
  '100 Continue\njunk\nHTTP/1.1 200 OK\nContent-Length: 7\n\nd1:a0:e',
  '200 OK\nContent-Length: 7\n \r\n\r\nd1:a0:e',
  '200 OK\nContent-Length: 7\n \r\nd1:a0:e',
  '200 OK\nContent-Length:\r7\n\nd1:a0:e',
  '200 OK\nContent-Length\0:\0 7\n\nd1:a0:e',
])('finds the body of %j', (text) => {
  const response = new LenientResponse();
  expect([...`HTTP/1.1 ${text}`].some((byte) => response.push(Buffer.from(byte)))).toBe(true);
  expect(String(response.body)).toBe('d1:a0:e');
});
