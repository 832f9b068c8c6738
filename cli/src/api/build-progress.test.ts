import { expect, it, onTestFinished, vi } from 'vitest';
import type { Context } from '../basics/context.ts';
import type { BuildSource } from './build-folder.ts';
import { BuildProgress } from './build-progress.ts';

it('shows the latest line of a slow step, until the build has ended', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const notes: string[] = [];
  const setTimer = (ms: number, callback: () => void) => {
    const timer = setTimeout(callback, ms);
    return { cancel: () => clearTimeout(timer) };
  };
  const context = { host: { clock: { now: Date.now, setTimer } }, output: { note: notes.push.bind(notes) } };
  const progress = new BuildProgress(context as unknown as Context, { title: 'x' } as BuildSource, 'amd64');
  const build = Promise.withResolvers<void>();
  const ended = progress.during(build.promise);
  progress.add('Step 7/24 : RUN npm ci');
  progress.add('npm warn retrying');
  await vi.advanceTimersByTimeAsync(30_000);
  build.resolve();
  await ended;
  await vi.advanceTimersByTimeAsync(60_000);
  expect(notes.slice(1)).toEqual([
    '  7/24  RUN npm ci',
    expect.stringMatching(/after 30.* s: npm warn retrying/),
  ]);
});
