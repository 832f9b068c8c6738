import { ApiError, runsProgram } from '@skep/contract';
import { quorumWarnings } from '@skep/contract/cluster/quorum-warnings';
import type { Context } from '../../basics/context.ts';
import { printable } from '../../basics/terminal/format.ts';
import type { UpdateTarget } from './update.ts';

/** Prints the control API's warnings about taking these nodes down. The dashboard's dialogs show the same ones. */
export async function warnOfOutage(
  { output }: Pick<Context, 'output'>,
  { api, cluster }: UpdateTarget,
  slots: readonly string[],
): Promise<void> {
  const nodes = slots.filter(runsProgram);
  if (nodes.length === 0) return;
  const params = { cluster };
  const warnings = await api.listWarnings({ params, body: { nodes } }).catch(async (error) => {
    if (!(error instanceof ApiError)) throw error;
    // The control API of an earlier release lacks the endpoint. The action itself reports any other refusal.
    return error.status === 404 ? quorumWarnings(await api.getCluster({ params }), nodes) : [];
  });
  for (const warning of warnings) output.note(`skep: ${printable(warning)}`);
}
