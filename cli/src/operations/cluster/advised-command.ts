import { shellCommand } from '@skep/experiments/shell-command';
import type { ClusterFlags } from '../daemon/connect.ts';

/** A command of `skep` that reaches the same cluster as the user's own command. */
export function advisedCommand(words: readonly string[], { cluster, api, tokenFile }: ClusterFlags): string {
  const options = Object.entries({ '--cluster': cluster, '--api': api, '--token-file': tokenFile });
  const given = options.flatMap(([name, value]) => (value === undefined ? [] : [name, value]));
  return shellCommand(['skep', ...words, ...given]);
}
