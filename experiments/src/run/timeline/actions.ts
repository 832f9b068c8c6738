/** The table of the actions that a timeline entry can perform. */

import {
  type ActionName,
  type JoinPlan,
  type NodeSelector,
  OTHERS,
  resolveNodes,
  type TimelineEntry,
  VacantRole,
} from '@skep/contract';
import { torrentPeers } from '../../basics/selectors.ts';
import { seedersOf } from '../../cluster/content.ts';
import { InconclusiveRun } from '../../cluster/subject.ts';
import { minimumDistributionMs, slotRates } from '../../plan/bound.ts';
import { swarmOf } from '../../record/sampled-metrics.ts';
import { type ActionContext, ELECTION_TIMEOUT_MS, inOwnSequence, logAction } from './action-context.ts';
import { awaitMembers, churn, depart } from './churn.ts';
import { injectFault } from './inject.ts';
import { runScript } from './script.ts';

type Plans = { [Name in ActionName]: NonNullable<TimelineEntry[Name]> };

const actions: { [Name in ActionName]: (plan: Plans[Name], run: ActionContext) => Promise<void> } = {
  fault: injectFault,
  join,
  leave,
  addContent,
  churn,
  script: runScript,
  update: (plan, run) => run.rehearsal!.perform(plan, run),
};

const ELECTION_POLL_MS = 200;

/**
 * Performs an action. Later timed entries wait for the result, so slow work belongs in `run.background`. If the action
 * selects a role that no node has, it is repeated there. So it must select its nodes before it changes anything.
 */
export async function perform<Name extends ActionName>(
  name: Name,
  plan: Plans[Name],
  run: ActionContext,
): Promise<void> {
  const { monitor } = run;
  const attempt = (context: ActionContext) =>
    actions[name](plan, context).catch((error) => {
      if (error instanceof VacantRole) return error;
      throw error;
    });
  if (!(await attempt(run))) return;
  const fromMs = monitor.now();
  run.background(async () => {
    const giveUpAtMs = Math.max(monitor.now(), monitor.healing.lastEndMs ?? 0) + ELECTION_TIMEOUT_MS;
    for (;;) {
      await run.sleep(ELECTION_POLL_MS);
      const retry = inOwnSequence(run);
      retry.schedule.waits.push({ fromMs, untilMs: monitor.now() });
      const vacancy = await attempt(retry);
      if (!vacancy) return;
      if (monitor.now() < giveUpAtMs) continue;
      const reason = `The ${name} waited a minute for its node. ${vacancy.message}`;
      if (name !== 'fault') throw new InconclusiveRun(reason);
      monitor.faults.noteMissed(fromMs, reason);
      return;
    }
  });
}

async function join({ group, count }: JoinPlan, run: ActionContext): Promise<void> {
  const { monitor, subject } = run;
  monitor.emit({ kind: 'peers-added', data: { count, ...(group && { group }) } });
  const first = await subject.addPeer(group);
  logAction('join', run);
  for (let added = 1; added < count; added++) await subject.addPeer(group, first);
  awaitMembers(group, run);
  await monitor.poll();
}

async function leave(selector: NodeSelector, run: ActionContext): Promise<void> {
  const { monitor, draw, label } = run;
  await monitor.poll();
  const slots = resolveNodes(selector, swarmOf(monitor), draw, label);
  logAction('leave', run);
  await Promise.all(slots.map((slot) => depart(slot, run)));
  await monitor.poll();
}

async function addContent(name: string, run: ActionContext): Promise<void> {
  const { monitor, subject } = run;
  const plan = run.plan.content.find((each) => each.name === name)!;
  const peers = torrentPeers(monitor.view);
  const seeders = seedersOf(plan, monitor.view);
  const others = peers.filter((slot) => !seeders.includes(slot));
  const leeches = typeof plan.leeches === 'number' ? others.slice(0, plan.leeches) : plan.leeches;
  const content = await run.content.make(plan, seeders);
  if (content.problem !== undefined) monitor.audit.flag(content.problem);
  const addedAtMs = monitor.now();
  logAction('addContent', run);
  await subject.addTorrent(content, seeders, leeches);
  const rates = (slot: string) =>
    slotRates(monitor.members.get(slot) ?? { slot, group: OTHERS }, {
      network: run.plan.network,
      cluster: monitor.view.spec,
    });
  const boundMs = minimumDistributionMs(content.lengthBytes, {
    seedUpBytesPerSecond: seeders.reduce((sum, slot) => sum + rates(slot).upBytesPerSecond, 0),
    leeches: (leeches === 'all' ? others : leeches).map(rates),
  });
  monitor.trackDownloads({ plan, content, seeders, leeches, addedAtMs, boundMs });
  const { infoHash, lengthBytes } = content;
  monitor.emit(
    { kind: 'content-added', data: { content: name, infoHash, lengthBytes, seeders: seeders.join(' ') } },
    addedAtMs,
  );
}
