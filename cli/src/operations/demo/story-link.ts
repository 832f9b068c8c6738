/** The demo is over before most people open its link, so the dashboard replays it and then goes live. */
import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { savedTokenFileOf } from '../../api/shared-apis.ts';
import type { Context } from '../../basics/context.ts';
import { writePrivately } from '../../basics/private-files.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import type { DemoStage } from '../../runners/interface/demo-stage.ts';
import { dashboardLines } from '../daemon/dashboard-link.ts';

export interface StoryLink {
  /** See `dashboardLines`. */
  lines(label: string): Promise<string[]>;
  /** Removes the file of the token. */
  end(): void;
}

export function storyLink(context: Context, { session, cluster }: DemoStage): StoryLink {
  const ownFile = join(tmpdir(), `skep-demo-${randomBytes(8).toString('hex')}.token`);
  return {
    lines(label) {
      // `skep dashboard` needs the token in a file, and only a demo on this computer has saved it.
      const saved = savedTokenFileOf(stateDirectory(context.env), session.token);
      if (saved === undefined) writePrivately(ownFile, session.token);
      const tokenFile = saved ?? ownFile;
      return dashboardLines(context, label, { connection: session, cluster, moment: 'story', tokenFile });
    },
    end: () => rmSync(ownFile, { force: true }),
  };
}
