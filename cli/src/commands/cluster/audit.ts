/** `skep audit` shows who has changed something, entered a node or was refused. */
import { type AuditEntry, describeOutcome, describeRequest, describeTime } from '@skep/contract';
import { Command } from 'commander';
import { parseInteger } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { formatFilledColumns, printable } from '../../basics/terminal/format.ts';
import { type ClusterFlags, connect, withApiOptions } from '../../operations/daemon/connect.ts';

const HELP = `
It needs the role operator. Only an admin sees the command of an exec and the path of a cp.

  skep audit --by alice
  skep audit --refused`;

interface AuditFlags extends ClusterFlags {
  readonly by?: string;
  readonly refused?: boolean;
  readonly tail: number;
}

export function auditCommand(perform: Perform): Command {
  const command = new Command('audit')
    .option('--by <name>', 'only the requests of this token')
    .option('-c, --cluster <name>', 'only the requests about this cluster')
    .option('--refused', 'only refused requests')
    .option('--no-refused', 'only accepted requests')
    .option('--tail <lines>', 'number of entries, each of which is one line', parseInteger(1, 19_999), 200)
    .addHelpText('after', HELP)
    .action((flags: AuditFlags) => perform(flags, (context) => show(context, flags)));
  return withApiOptions(command);
}

async function show(context: Context, flags: AuditFlags): Promise<void> {
  const { output } = context;
  const { by, cluster, tail } = flags;
  const { api } = await connect(context, flags);
  const refused = flags.refused === undefined ? undefined : (`${flags.refused}` as const);
  const found = await api.listAudit({ query: { by, cluster, refused, limit: tail + 1 } });
  const entries = found.slice(-tail);
  output.result(entries);
  if (entries.length === 0) {
    output.line('No entries.');
    return;
  }
  const header = ['TIME', 'BY', 'CLUSTER', 'OUTCOME', 'REQUEST'];
  for (const line of formatFilledColumns(header, entries.map(rowOf), ['CLUSTER'])) output.line(line);
  if (found.length > tail) output.note(`These are the last ${tail} entries. For earlier ones, raise --tail.`);
}

function rowOf(entry: AuditEntry): string[] {
  const { atMs, by = '(unknown)', cluster = '-' } = entry;
  return [describeTime(atMs), by, cluster, describeOutcome(entry), describeRequest(entry)].map(printable);
}
