/** `skep run` on AWS and Kubernetes: the control API there performs the runs, and this command collects them. */

import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ApiClient, RunRecord, ScenarioPlan } from '@skep/contract';
import type { PlannedRun } from '@skep/experiments';
import { performRun, type StudyFolder } from '@skep/experiments/node';
import { sendPacks } from '../../../api/upload.ts';
import type { Context } from '../../../basics/context.ts';
import { exitCodes } from '../../../basics/exit-codes.ts';
import { CliError } from '../../../basics/failure.ts';
import {
  PENDING_FILE,
  type RunOptions,
  type RunWorker,
  type StudyRunOptions,
} from '../../interface/run-options.ts';
import { RemoteStudy, type RunFollower } from './remote-study.ts';

/** The connection to the control API. `end` also follows a failed `start`. */
export interface RemoteSession {
  readonly api: ApiClient;
  /** Rejects with `CliError` if there is no room for the nodes of one of the plans. Needs no `start`. */
  requireRoom?(plans: readonly ScenarioPlan[]): Promise<void>;
  start(): Promise<void>;
  end(hurry: AbortSignal): Promise<void>;
}

const newId = () => randomBytes(6).toString('hex');

/** See `Runs.run`. */
export async function runRemotely(
  context: Context,
  session: RemoteSession,
  plan: ScenarioPlan,
  options: RunOptions,
): Promise<RunRecord> {
  const { scenario, seed, listener } = options;
  await session.requireRoom?.([plan]);
  return withSession(context, session, options, async (open) => {
    const remote = open(newId());
    let record: RunRecord | undefined;
    await sendPacks(context.host, session.api, plan.packs, context.interrupts.signal);
    await remote.create({ scenario, seed, repeats: 1, packs: plan.packs });
    await remote.follow({
      onProgress: ({ progress = {} }) => listener.onProgress(progress),
      onFinish: async (run) => {
        record = await remote.download(run, listener);
        // After Ctrl-C, `follow` rejects even if the run has just finished.
        if (context.interrupts.signal.aborted) listener.onInterrupt(record);
      },
    });
    if (record !== undefined) return record;
    throw new CliError('cancelled', exitCodes.inconclusive, 'Another client cancelled the run.');
  });
}

/** A worker that keeps one session open for all its runs. */
export async function remoteWorker({ interrupts }: Context, session: RemoteSession): Promise<RunWorker> {
  const close = () => session.end(interrupts.hurry);
  await session.start().catch((error) => close().then(() => Promise.reject(error)));
  const open = async () => {};
  return {
    run: (context, plan, options) =>
      runRemotely(context, { api: session.api, start: open, end: open }, plan, options),
    close,
  };
}

/** See `Runs.runStudy`. First collects the runs that an earlier command sent but did not download. */
export async function runStudyRemotely(
  context: Context,
  session: RemoteSession,
  folder: StudyFolder,
  runs: readonly PlannedRun[],
  options: StudyRunOptions,
): Promise<void> {
  const { scenario, seed, vary, repeats } = folder.study.manifest;
  const pending = join(folder.path, PENDING_FILE);
  const missing = new Map(runs.map((run) => [run.number, run]));
  // A study that was already sent may be running, and its nodes would count twice.
  if (!existsSync(pending)) await session.requireRoom?.(runs.map(({ variant }) => variant.plan));
  return withSession(context, session, options, async (open) => {
    const earlier = existsSync(pending) ? open(readFileSync(pending, 'utf8')) : undefined;
    if (earlier && (await earlier.exists()))
      await earlier.follow(collector(earlier, folder, missing, options));
    if (missing.size > 0) {
      const { packs } = runs[0]!.variant.plan;
      await sendPacks(context.host, session.api, packs, context.interrupts.signal);
      const id = newId();
      const remote = open(id);
      writeFileSync(pending, id, { flush: true });
      await remote.create({ scenario, seed, vary, repeats, packs, only: [...missing.keys()] });
      await remote.follow(collector(remote, folder, missing, options));
    }
  });
}

/** Saves each run in `missing` when it has finished, and removes it from `missing`. */
function collector(
  remote: RemoteStudy,
  folder: StudyFolder,
  missing: Map<number, PlannedRun>,
  options: StudyRunOptions,
): RunFollower {
  return {
    onEnd: () => rmSync(join(folder.path, PENDING_FILE), { force: true }),
    onProgress({ number, progress = {} }) {
      const run = missing.get(number);
      if (run !== undefined) options.onProgress(run, progress);
    },
    async onFinish(view) {
      const run = missing.get(view.number);
      if (run === undefined) return;
      const saved = await performRun({
        study: folder.study,
        run,
        bundle: folder.begin(run),
        measure: (listener) => remote.download(view, listener),
        tolerates: (error) => error instanceof CliError && error.code === 'no-results',
      });
      options.onFinish(run, saved);
      missing.delete(run.number);
    },
  };
}

async function withSession<T>(
  { host, interrupts }: Context,
  session: RemoteSession,
  { note }: Pick<RunOptions, 'note'>,
  work: (open: (id: string) => RemoteStudy) => Promise<T>,
): Promise<T> {
  try {
    await session.start();
    return await work((id) => new RemoteStudy({ api: session.api, clock: host.clock, interrupts, note }, id));
  } finally {
    await session.end(interrupts.hurry);
  }
}
