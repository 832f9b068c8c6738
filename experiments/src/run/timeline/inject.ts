/** Injects the faults of a timeline, and tells the monitor about them. */
import {
  type Fault,
  type FaultPlan,
  faultDurationMs,
  faultName,
  isFallible,
  programTimesOf,
  resolveFault,
} from '@skep/contract';
import { faultEventOf } from '@skep/contract/events/story';
import { FailedAction, InconclusiveRun } from '../../cluster/subject.ts';
import type { LoggedFault } from '../../evidence/fault-log.ts';
import { FAULT_DELAY_MS } from '../../evidence/nodes.ts';
import { swarmOf } from '../../record/sampled-metrics.ts';
import type { ActionContext } from './action-context.ts';
import { awaitedRestart, awaitsUpdatedNode } from './restarts.ts';

/** Max time that a fault waits for a program after the planned time of its restart. */
const RESTART_TIMEOUT_MS = 60_000;
const POLL_MS = 100;

/** Later entries wait with the fault. Otherwise a `restart` could overtake the crash that it should end. */
export async function injectFault(plan: FaultPlan, run: ActionContext): Promise<void> {
  const { monitor } = run;
  let waitsSinceMs: number | undefined;
  for (;;) {
    await monitor.poll();
    // The log of faults must have the update's restarts first. Otherwise this fault would seem to have caused them.
    if (monitor.updates.state !== 'idle') await monitor.readEvents();
    // Each try selects the nodes again, because a role can move during the wait.
    const fault = resolveFault(plan, swarmOf(monitor), run.draw, run.label);
    const restart = awaitedRestart(fault, monitor.view.nodes, monitor.faults, monitor.now());
    // The update has its own deadline.
    const awaitsUpdate = awaitsUpdatedNode(fault, monitor.view);
    if (restart === undefined && !awaitsUpdate) {
      if (waitsSinceMs !== undefined)
        run.schedule.waits.push({ fromMs: waitsSinceMs, untilMs: monitor.now() });
      return injectNow(fault, run);
    }
    waitsSinceMs ??= monitor.now();
    const patienceMs = programTimesOf(run.plan.cluster).stopMs + RESTART_TIMEOUT_MS;
    if (restart && !awaitsUpdate && monitor.now() > restart.dueMs + patienceMs)
      throw new InconclusiveRun(
        `The ${fault.kind} fault waited for ${restart.slot}, whose restart is a minute late. Check its log and the load of its computer.`,
      );
    await run.sleep(POLL_MS);
  }
}

async function injectNow(fault: Fault, run: ActionContext): Promise<void> {
  const logged = run.monitor.trackFault(fault);
  run.actions.add(run.schedule, fault.kind, logged.atMs, logged);
  run.monitor.emit(faultEventOf(fault));
  await run.onFault(logged, run);
  await send(logged, run);
  if (isFallible(fault)) run.background(() => awaitResult(logged, run));
  if ('ports' in fault && fault.ports) run.background(() => awaitPacket(logged, run));
}

/** Waits until a reset or a custom fault is over on all its nodes. */
async function awaitResult(logged: LoggedFault, run: ActionContext): Promise<void> {
  const { audit } = run.monitor;
  const { fault, finished } = logged;
  const isOver = (slot: string) => finished.has(slot) || audit.departed.has(slot);
  // A node that has died will never answer.
  while (!fault.nodes.every(isOver) && audit.problem === undefined) await run.sleep(POLL_MS);
  const [slot, problem] = finished.entries().find(([, problem]) => problem !== undefined) ?? [];
  if (slot === undefined) return;
  const dueMs = logged.startOn(slot) + faultDurationMs(fault);
  throw new FailedAction(`The ${faultName(fault)} fault did not end on ${slot}. ${problem}`, dueMs);
}

/** Waits until a fault on ports has met a packet, or until the nodes have reported on all of its time. */
async function awaitPacket(logged: LoggedFault, { monitor, sleep }: ActionContext): Promise<void> {
  while (!logged.hasMatched && monitor.reportedUntilMs < logged.endMs + FAULT_DELAY_MS) await sleep(POLL_MS);
  logged.hasMatched ??= false;
}

/** Sends a fault that the monitor already tracks. */
async function send(logged: LoggedFault, { monitor, subject }: ActionContext): Promise<void> {
  logged.id = await subject.inject(logged.fault);
  monitor.audit.expectConfirmation(logged.fault, logged.id, monitor.view.nodes, monitor.now());
}
