import { ApiError, runsProgram } from '@skep/contract';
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
  const warnings = await api.listWarnings({ params: { cluster }, body: { nodes } }).catch((error) => {
    // The action itself reports a refusal.
    if (error instanceof ApiError) return [];
    throw error;
  });
  for (const warning of warnings) output.note(`skep: ${printable(warning)}`);
}
