/** `skep run --keep`: runs a scenario on the control API of `skep up`, where a cluster can outlive the command. */

import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { MAX_REASON_LENGTH, type RunRecord, runsProgram, type ScenarioPlan } from '@skep/contract';
import { runOnCluster } from '@skep/experiments/study';
import { fullVersion } from '@skep/host/version';
import { deleteCluster } from '../../api/delete-cluster.ts';
import { obstacleNotes } from '../../api/refusals.ts';
import { sendPacks } from '../../api/upload.ts';
import type { Context } from '../../basics/context.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import type { RunOptions } from '../../runners/interface/run-options.ts';
import { chosenRunner } from '../../runners/registry.ts';
import { dashboardLines } from '../daemon/dashboard-link.ts';
import { connectOrStart } from '../daemon/start.ts';
import { reasonOf } from '../watch/watch.ts';

const REMOVAL_MS = 60_000;

/** See `Runs.run`. If the cluster stays, `onKept` gets the lines that tell the user what to do with it. */
export async function runKeeping(
  context: Context,
  plan: ScenarioPlan,
  { seed, flags, listener, note, onLive }: RunOptions,
  onKept: (lines: string[]) => void,
): Promise<RunRecord> {
  const { host, interrupts, env } = context;
  const { connection, cleanupApi: api, abandon } = await connectOrStart(context, flags);
  const cluster = `run-${randomBytes(2).toString('hex')}`;
  const { signal } = interrupts;
  const scratch = join(stateDirectory(env), `${cluster}-content`);
  let isKept = false;
  try {
    await sendPacks(context, api, plan.packs);
    onLive?.({ server: connection, cluster });
    const showObstacle = obstacleNotes(note);
    const onProgress: typeof listener.onProgress = (progress) => {
      showObstacle(progress.obstacle);
      listener.onProgress(progress);
    };
    const slowMachines = chosenRunner('up', flags).abilities.startMs !== undefined;
    const record = await runOnCluster(
      plan,
      { host, api, listener: { ...listener, onProgress } },
      {
        seed,
        runner: flags.runner!,
        version: fullVersion,
        cluster,
        keeps: true,
        slowMachines,
        scratch,
        signal,
      },
    );
    const nodes = await api.listNodes({ params: { cluster } }).catch(() => []);
    isKept = record.verdict !== 'passed' && nodes.length > 0;
    const body = { verdict: record.verdict, reason: reasonOf(record).slice(0, MAX_REASON_LENGTH) };
    if (isKept)
      await api
        .recordVerdict({ params: { cluster }, body })
        .catch(() => note('The dashboard did not get the verdict.'));
    const blamed = record.expectations.flatMap(({ violation }) => violation?.slot ?? []);
    // A program that fails at its start leaves no violation, because the timeline never began.
    const failed = nodes.filter(({ program }) => program?.state === 'failed').map((node) => node.slot);
    const slot = [...blamed, ...failed, ...nodes.map((node) => node.slot)].find(runsProgram);
    if (isKept)
      onKept([
        `The cluster ${cluster} is still running.`,
        ...(slot ? [`  enter it      skep exec -c ${cluster} ${slot}`] : []),
        `  its logs      skep logs -c ${cluster}`,
        ...(await dashboardLines(context, '  dashboard     ', { connection, cluster })),
        `  delete it     skep down -c ${cluster}`,
      ]);
    return { ...record, ...(flags.image && { image: flags.image }) };
  } finally {
    rmSync(scratch, { recursive: true, force: true });
    if (!isKept) {
      const limits = { clock: host.clock, signal: interrupts.hurry, timeoutMs: REMOVAL_MS };
      await deleteCluster(api, cluster, { ...limits, query: { owner: 'run' } });
      await abandon();
    }
  }
}
