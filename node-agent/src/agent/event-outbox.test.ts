import { expect, test } from 'vitest';
import { EventOutbox } from './event-outbox.ts';

const event = (kind: string) => ({ kind, lamport: 1, data: {} });
const sent = (outbox: EventOutbox) => outbox.next(0).map(({ sequence, kind }) => `${sequence} ${kind}`);

test('keeps events until they are acknowledged', () => {
  const outbox = new EventOutbox();
  outbox.acknowledge(0);
  outbox.add(event('elected'), 0);
  outbox.add(event('lease-granted'), 0);
  expect(sent(outbox)).toEqual(['1 elected', '2 lease-granted']);
  outbox.acknowledge(1);
  expect(sent(outbox)).toEqual(['2 lease-granted']);
  outbox.acknowledge(2);
  expect(outbox.size).toBe(0);
});

test('continues from the journal’s sequence number after a reboot', () => {
  const outbox = new EventOutbox();
  outbox.add(event('elected'), 0);
  expect(sent(outbox)).toEqual([]);
  outbox.acknowledge(7);
  expect(sent(outbox)).toEqual(['8 elected']);
  outbox.acknowledge(7);
  outbox.add(event('lease-granted'), 0);
  expect(sent(outbox)).toEqual(['8 elected', '9 lease-granted']);
  outbox.acknowledge(9);
  expect(outbox.size).toBe(0);
});

test('sends at most 100 events per report', () => {
  const outbox = new EventOutbox();
  outbox.acknowledge(0);
  for (let count = 1; count <= 150; count++) outbox.add(event('elected'), 0);
  expect(outbox.next(0).map(({ sequence }) => sequence)).toEqual(
    Array.from({ length: 100 }, (_, i) => i + 1),
  );
  outbox.acknowledge(120);
  expect(outbox.next(0)[0]!.sequence).toBe(121);
  expect(outbox.size).toBe(30);
});

test('drops and counts the oldest events when full, without reusing their numbers', () => {
  const outbox = new EventOutbox();
  outbox.acknowledge(0);
  for (let count = 1; count <= 1_500; count++) outbox.add(event('elected'), 0);
  expect(outbox.size).toBe(1_000);
  expect(outbox.dropped).toBe(500);
  expect(outbox.next(0)[0]!.sequence).toBe(501);
});

test('recomputes the age of events for each report', () => {
  const outbox = new EventOutbox();
  outbox.acknowledge(0);
  outbox.add(event('elected'), 1_000);
  outbox.add(event('lease-granted'), 1_250);
  expect(outbox.next(1_300).map(({ ageMs }) => ageMs)).toEqual([300, 50]);
  expect(outbox.next(9_300).map(({ ageMs }) => ageMs)).toEqual([8_300, 8_050]);
});
