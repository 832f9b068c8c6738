import { type ClusterEvent, type ClusterView, type ScenarioPlan, WorkloadPlan } from '@skep/contract';
import type { Clock } from '@skep/host';
import { expect, it } from 'vitest';
import type { Subject } from '../cluster/subject.ts';
import { historyOf } from '../testing/histories.ts';
import { WorkloadRun } from './workload.ts';

const slot = 'store-1';
const textOf = (lines: string[]) =>
  historyOf(lines)
    .map((entry) => `${JSON.stringify(entry)}\n`)
    .join('');
const text = textOf(['1 1 add 1', '1 2 read 1']);
const historyEvent = (text: string) => ({ kind: 'workload-history', slot, data: { text } });

/** Starts a workload on a cluster whose journal has these events. */
function prove(events: object[], slots = [slot]): Promise<void> {
  let nowMs = 0;
  const subject: Pick<Subject, 'setWorkload' | 'readEvents'> = {
    setWorkload: async () => {},
    async readEvents(take) {
      for (const event of events.splice(0)) take(event as ClusterEvent);
      return true;
    },
  };
  const plan = WorkloadPlan.parse({ nodes: 'store', add: 'add $SKEP_VALUE', read: 'read' });
  const run = new WorkloadRun({ timeline: [] } as unknown as ScenarioPlan, plan, {
    subject: subject as Subject,
    clock: { now: () => nowMs } as Clock,
    async sleep(ms) {
      nowMs += ms;
    },
  });
  return run.prepare({ nodes: slots.map((slot) => ({ slot, group: 'store' })) } as ClusterView);
}

it('joins a line that arrives in two events', async () => {
  await expect(prove([text.slice(0, 20), text.slice(20)].map(historyEvent))).resolves.toBeUndefined();
});

it.each([
  ['store-1 lost 3 events', [{ kind: 'events-lost', slot, data: { count: 3 } }, historyEvent(text)]],
  ['It exited', [{ kind: 'program-failed', slot, data: { message: 'It exited' } }, historyEvent(text)]],
  ['no add was acknowledged', []],
])('is inconclusive with the reason "%s"', async (reason, events) => {
  await expect(prove(events)).rejects.toMatchObject({
    name: 'InconclusiveRun',
    message: expect.stringContaining(reason),
  });
});

it.each([
  ['no node reads the value', '1 2 read', 'Check that add stores $SKEP_VALUE'],
  ['only one node reads the value', '1 2 read 1', 'Check that the nodes form one cluster'],
])('says what to check if %s', async (_, read, advice) => {
  const events = [
    historyEvent(textOf(['1 1 add 1', read])),
    { ...historyEvent(textOf(['2 2 read'])), slot: 'store-2' },
  ];
  await expect(prove(events, [slot, 'store-2'])).rejects.toThrow(advice);
});
