import { ClusterSpec, NewFault } from '@skep/contract';
import { expect, it } from 'vitest';
import { describeIssue } from './issues.ts';

const pause = (forMs: number) => NewFault.safeParse({ kind: 'pause', nodes: ['db-1'], forMs });

it.each([
  [pause(1e12), /^“For how long” must be at most \d+\s(min|h)\.$/],
  [pause(0), /^“For how long” must be at least 1\sms\.$/],
  [ClusterSpec.safeParse({ name: 'lab', peers: -1 }), /^“Peers” must be at least 0\.$/],
  [ClusterSpec.safeParse({ name: 'No Name' }), /^Check “Name”: /],
])('names the field and its limit as the form does: %#', ({ error }, expected) => {
  const { path, message } = error!.issues[0]!;
  expect(describeIssue({ path: ['body', ...path].join('.'), message })).toMatch(expected);
});
