import { ApiError, runsProgram } from '@skep/contract';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError } from '../../basics/failure.ts';
import { printable } from '../../basics/terminal/format.ts';
import type { UpdateTarget } from './update.ts';

/** The control API's warnings about taking these nodes down. The dashboard's dialogs show the same ones. */
async function warningsAbout(
  { api, cluster }: UpdateTarget,
  slots: readonly string[],
  maxUnavailable?: number | string,
) {
  const nodes = slots.filter(runsProgram);
  if (nodes.length === 0) return [];
  const warnings = await api
    .listWarnings({ params: { cluster }, body: { nodes, maxUnavailable } })
    .catch((error) => {
      // The action itself reports a refusal.
      if (error instanceof ApiError) return [];
      throw error;
    });
  return warnings.map(printable);
}

export async function warnOfOutage(
  { output }: Pick<Context, 'output'>,
  target: UpdateTarget,
  slots: readonly string[],
): Promise<void> {
  for (const warning of await warningsAbout(target, slots)) output.note(`skep: ${warning}`);
}

/** Throws `CliError` unless all these nodes may go down together, so that a command with several requests is not half done. */
export async function refuseOutage(...request: Parameters<typeof warningsAbout>): Promise<void> {
  const [warning] = await warningsAbout(...request);
  if (warning === undefined) return;
  const advice =
    'Name fewer nodes, or try again when the others are ready. To go on anyway, raise the limit with --max-unavailable.';
  throw new CliError('max-unavailable', exitCodes.refused, `${warning} ${advice}`);
}
