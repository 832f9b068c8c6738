/** Peers that arrive and leave at random. The same seed draws the same times on every runner. */
import { type ChurnPlan, type NodeView, prefixOf, traitsOf } from '@skep/contract';
import { drawExponential } from '../../basics/selectors.ts';
import { type ActionContext, dueAt, inOwnSequence, logAction } from './action-context.ts';
import { injectFault } from './inject.ts';

/** Starts the arrivals and the departures in the background. */
export async function churn(plan: ChurnPlan, run: ActionContext): Promise<void> {
  const { monitor } = run;
  logAction('churn', run);
  const endMs = monitor.now() + plan.forMs;
  const { nodes } = monitor.view;
  const members = plan.group === undefined ? [] : nodes.filter(({ group }) => group === plan.group);
  const live = plan.returnAfterMs === undefined ? stay : comeAndGo;
  for (const { slot } of members)
    run.background(() => live(slot, plan, endMs, { ...inOwnSequence(run), label: `${run.label}/${slot}` }));
  run.background(() =>
    plan.arriveEveryMs === undefined ? run.sleep(plan.forMs) : arrive(plan, endMs, inOwnSequence(run)),
  );
}

/** Adds peers as a Poisson process. */
async function arrive(plan: ChurnPlan, endMs: number, run: ActionContext): Promise<void> {
  const { monitor, subject } = run;
  for (let [number, atMs] = [0, monitor.now()]; ; number++) {
    const label = `${run.label}/${number}`;
    atMs += drawExponential(run.draw, `${label}/arrival`, plan.arriveEveryMs!);
    await run.sleep(Math.min(atMs, endMs) - monitor.now());
    if (atMs >= endMs) return;
    const arrival = dueAt(atMs, run);
    run.background(async () => {
      const slot = await (plan.group === undefined ? subject.addArrival() : subject.addPeer(plan.group));
      logAction('arrival', arrival);
      monitor.emit({ kind: 'peer-arrived', data: { slot } });
      await monitor.poll();
      awaitMembers(plan.group, run);
      await stay(slot, plan, endMs, { ...run, label });
    });
  }
}

/** Takes a program down again and again. It is back by `endMs`. This is the on/off model of Yao et al. (ICNP 2006). */
async function comeAndGo(slot: string, plan: ChurnPlan, endMs: number, run: ActionContext): Promise<void> {
  const { monitor, draw, label } = run;
  let atMs = endMs - plan.forMs;
  for (let round = 0; ; round++) {
    atMs += drawExponential(draw, `${label}/${round}/stay`, plan.stayMs!);
    if (atMs >= endMs) return;
    const awayMs = drawExponential(draw, `${label}/${round}/away`, plan.returnAfterMs!);
    const forMs = Math.max(1, Math.round(Math.min(awayMs, endMs - atMs)));
    await run.sleep(atMs - monitor.now());
    // A program that has finished, or that another entry has ended for good, must not come back.
    const state = monitor.view.nodes.find((node) => node.slot === slot)?.program?.state;
    if (monitor.audit.departed.has(slot) || state === 'exited' || state === 'stopped') return;
    await injectFault({ kind: plan.leaveBy ?? 'stop', nodes: slot, forMs }, dueAt(atMs, run));
    atMs += forMs;
  }
}

/** Removes a peer when its time is over, unless the churn ends first. */
async function stay(slot: string, plan: ChurnPlan, endMs: number, run: ActionContext): Promise<void> {
  const { monitor } = run;
  const drawDeadline = (name: string, meanMs: number | undefined) =>
    meanMs === undefined
      ? Infinity
      : monitor.now() + drawExponential(run.draw, `${run.label}/${name}`, meanMs);
  const stayUntilMs = Math.min(endMs, drawDeadline('stay', plan.stayMs));
  let leaveAtMs = Math.min(stayUntilMs, drawDeadline('abort', plan.abortAfterMs));
  while (!monitor.hasFinished(slot) && monitor.now() < leaveAtMs) {
    await run.sleep(Math.min(run.plan.sampleIntervalMs / 4, leaveAtMs - monitor.now()));
  }
  if (monitor.hasFinished(slot)) leaveAtMs = Math.min(stayUntilMs, drawDeadline('seed', plan.seedForMs));
  if (leaveAtMs >= endMs) return;
  await run.sleep(leaveAtMs - monitor.now());
  if (monitor.audit.departed.has(slot)) return;
  logAction('departure', dueAt(leaveAtMs, run));
  await depart(slot, run, plan.leaveBy);
}

/** Keeps the run going until a group with `members` has taken all its steps. */
export function awaitMembers(group: string | undefined, run: ActionContext): void {
  const { monitor } = run;
  if (group === undefined || monitor.view.members?.[group] === undefined) return;
  run.background(async () => {
    await monitor.poll();
    while (monitor.view.members?.[group]?.change !== undefined) await run.sleep(run.plan.sampleIntervalMs);
  });
}

/** Makes a peer leave. A program stops first, in the background, so that its node can report its last values. */
export async function depart(
  slot: string,
  run: ActionContext,
  kind: ChurnPlan['leaveBy'] = 'stop',
): Promise<void> {
  const { monitor, subject } = run;
  monitor.trackDeparture(slot);
  const remove = async () => {
    await run.saveLog(slot);
    await subject.removePeer(slot);
  };
  if (traitsOf(slot).faultTarget === 'machine') return remove();
  // `leave` may need the member's vote.
  if (monitor.view.members?.[prefixOf(slot)]) return remove().then(() => awaitMembers(prefixOf(slot), run));
  run.background(async () => {
    const id = await subject.inject({ kind, nodes: [slot] });
    const isStopping = (node: NodeView) =>
      node.slot === slot && node.state === 'serving' && !node.program?.appliedFaults.includes(id);
    while (monitor.view.nodes.some(isStopping)) await run.sleep(run.plan.sampleIntervalMs / 4);
    await remove();
  });
}
