/** A stage is a place where the demo runs. This file has the interface and the stage on this computer. */

import type { AppContext } from '../../aws/app-context.ts';
import type { AwsFlags } from '../../aws/flags.ts';
import type { Context } from '../../../basics/context.ts';
import { PrivateSession, type SessionOptions } from './private-session.ts';
import type { RunnerFlags } from '../../../api/runner-choice.ts';
import { stateDirectory } from '../../../basics/state-directory.ts';
import { requireReadable, requireSpace } from '../../../operations/demo/content.ts';
import type { DemoSession, DemoStage } from '../../../operations/demo/demo.ts';

/** A demo session with failure handling and cleanup. */
export interface StagedSession extends DemoSession {
  /** Aborted with `CliError` if the control API keeps crashing. */
  readonly failure: AbortSignal;
  /** Saves the logs and returns their directory. */
  saveLogs(): Promise<string>;
  /** Removes everything that the session created. Stops waiting if `hurry` is aborted. */
  end(hurry: AbortSignal): Promise<void>;
}

export interface Staged extends DemoStage {
  readonly session: StagedSession;
}

export interface StageFlags extends AwsFlags, RunnerFlags {
  readonly bootstrap: number;
  readonly index: number;
  readonly peers: number;
  readonly keep?: boolean;
  /** The AWS deployment to use. Without it, the demo deploys its own and destroys it at the end. */
  readonly stack?: string;
  readonly appContext?: AppContext;
  readonly yes?: boolean;
}

export interface StageOptions {
  readonly flags: StageFlags;
  readonly contentPath: string;
  readonly note: (text: string) => void;
}

type LocalOptions = StageOptions & Pick<SessionOptions, 'runner' | 'machines'> & Pick<Staged, 'nodeIs'>;

const NAME = 'demo';

export function localStage({ host, env }: Context, options: LocalOptions): Staged {
  const { runner, machines, nodeIs, flags, note } = options;
  for (const path of runner.content ?? []) requireReadable(path);
  const keep = flags.keep === true;
  const shareIn = stateDirectory(env);
  const session = new PrivateSession(host, { cluster: NAME, shareIn, runner, machines, keep, note });
  return {
    session,
    cluster: NAME,
    nodeIs,
    howKilled: 'with SIGKILL',
    servingMs: 60_000,
    healingMs: 90_000,
    orphanMs: 20_000,
    reachesNodes: true,
    async offer({ contentRoot, metainfo }, copies) {
      requireSpace(session.directory, metainfo.info.length * copies);
      return { contentRoot };
    },
  };
}
