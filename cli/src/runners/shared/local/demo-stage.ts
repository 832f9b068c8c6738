/** The demo's stage on this computer. */

import { statSync } from 'node:fs';
import type { Context } from '../../../basics/context.ts';
import { requireSpace } from '../../../basics/disk.ts';
import { exitCodes } from '../../../basics/exit-codes.ts';
import { CliError } from '../../../basics/failure.ts';
import { stateDirectory } from '../../../basics/state-directory.ts';
import type { DemoStage, StageOptions } from '../../interface/demo-stage.ts';
import { PrivateSession, type SessionOptions } from './private-session.ts';

type LocalOptions = StageOptions & Pick<SessionOptions, 'runner' | 'machines'> & Pick<DemoStage, 'nodeIs'>;

const NAME = 'demo';

/** Throws `CliError` if the nodes cannot read the content. */
export function localStage({ host, env }: Context, options: LocalOptions): DemoStage {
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

/** Throws `CliError` unless the path is world-readable. Nodes in containers run as another user. */
function requireReadable(path: string): void {
  const { mode } = statSync(path);
  if ((mode & 0o004) !== 0) return;
  throw new CliError(
    'permission',
    exitCodes.machine,
    `Nodes in containers cannot read ${path}. Make it readable with \`chmod o+r\`.`,
  );
}
