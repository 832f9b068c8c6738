/** Peers that arrive and leave at random. The same seed draws the same times on every runner. */
import { type ChurnPlan, kindOf, type NodeView } from '@skep/contract';
import { drawExponential } from '../selectors.ts';
import type { ActionContext } from './action-context.ts';

/** Starts the arrivals in the background. */
export async function churn(plan: ChurnPlan, run: ActionContext): Promise<void> {
  const { observer } = run;
  const startMs = observer.now();
  const endMs = startMs + plan.forMs;
  run.background(async () => {
    for (let [number, atMs] = [0, startMs]; ; number++) {
      const label = `${run.label}/${number}`;
      atMs += drawExponential(run.draw, `${label}/arrival`, plan.arriveEveryMs);
      await run.sleep(Math.min(atMs, endMs) - observer.now());
      if (atMs >= endMs) return;
      run.background(() => visit(plan, endMs, { ...run, label }));
    }
  });
}

/** Adds one peer, and removes it when its time is over, unless the churn ends first. */
async function visit(plan: ChurnPlan, endMs: number, run: ActionContext): Promise<void> {
  const { observer, subject } = run;
  const drawDeadline = (name: string, meanMs: number | undefined) =>
    meanMs === undefined
      ? Infinity
      : observer.now() + drawExponential(run.draw, `${run.label}/${name}`, meanMs);
  const slot = await subject.addArrival();
  observer.emit({ kind: 'peer-arrived', data: { slot } });
  await observer.poll();

  const stayUntilMs = Math.min(endMs, drawDeadline('stay', plan.stayMs));
  let leaveAtMs = Math.min(stayUntilMs, drawDeadline('abort', plan.abortAfterMs));
  while (!observer.hasFinished(slot) && observer.now() < leaveAtMs) {
    await run.sleep(Math.min(run.plan.sampleIntervalMs / 4, leaveAtMs - observer.now()));
  }
  if (observer.hasFinished(slot)) leaveAtMs = Math.min(stayUntilMs, drawDeadline('seed', plan.seedForMs));
  if (leaveAtMs >= endMs) return;
  await run.sleep(leaveAtMs - observer.now());
  await depart(slot, run);
}

/** Makes a peer leave. A program stops first, in the background, so that its node can report its last values. */
export async function depart(slot: string, run: ActionContext): Promise<void> {
  const { observer, subject } = run;
  observer.trackDeparture(slot);
  const remove = async () => {
    await run.saveLog(slot);
    await subject.removePeer(slot);
  };
  if (kindOf(slot).faultTarget === 'machine') return remove();
  run.background(async () => {
    const id = await subject.inject({ kind: 'stop', nodes: [slot] });
    const isStopping = (node: NodeView) =>
      node.slot === slot && node.state === 'serving' && !node.program?.appliedFaults.includes(id);
    while (observer.view.nodes.some(isStopping)) await run.sleep(run.plan.sampleIntervalMs / 4);
    await remove();
  });
}
