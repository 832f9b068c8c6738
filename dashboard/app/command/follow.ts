/** Follows the command that serves this page, and keeps its results for the time after it has exited. */
import { signal } from '@preact/signals';
import { EventStreamParser } from '@skep/contract/api/server-sent-events';
import { type CommandOutcome, type CommandState, commandPaths } from '@skep/contract/study/command-state';
import { loadRun, type Source } from '../cluster/source.ts';
import { pause } from '../shell/hooks.ts';
import { route, visit } from '../shell/route.ts';
import { readPath } from '../shell/session.ts';

const RETRY_MS = 1_000;

export const command = signal<CommandState | undefined>(undefined);
/** The HTML of the outcome's report. */
export const report = signal<string | undefined>(undefined);
/** Whether the command has exited, or does not answer. */
export const isGone = signal(false);
const keptReplays = new Map<string, Source>();

/** Like `loadRun`, but the replay of the outcome's run needs no command. */
export const loadReplay = async (run: string) => keptReplays.get(run) ?? loadRun(run);

/** Resolves when the command has sent its verdict. Never rejects. */
export async function followCommand(): Promise<void> {
  while (command.peek()?.outcome === undefined) {
    await readStates().catch(() => {});
    isGone.value = true;
    await pause(RETRY_MS);
  }
}

async function readStates(): Promise<void> {
  const response = await readPath(commandPaths.state);
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  const parser = new EventStreamParser();
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    for (const { data } of parser.push(chunk.value)) command.value = JSON.parse(data);
    isGone.value = false;
    const outcome = command.peek()?.outcome;
    // The end of the stream tells the command that it may exit.
    if (outcome) return keepResults(outcome).finally(() => reader.cancel());
  }
}

async function keepResults({ folder, run }: CommandOutcome): Promise<void> {
  if (route.peek().run !== undefined) visit({ run: undefined });
  if (folder !== undefined) report.value = await (await readPath(commandPaths.report)).text();
  if (run !== undefined) keptReplays.set(run, await loadRun(run));
}
