/** What the audit record says about a request, and which entries it drops when it is full. */
import type { AuditEntry, EndpointName } from '@skep/contract';
import { defined } from '@skep/contract/unknown-values';

type Fields = Readonly<Record<string, unknown>>;

/** The fields of queries and bodies that say what kind of request it is. None of them can hold a secret. */
const optionNames = ['kind', 'role', 'port', 'emptyDisk', 'deleteDisks', 'force', 'replace', 'isRollback'];
const MAX_WORD = 200;
const MAX_PATH = 4_096;
const MAX_COMMAND = 16_384;

export const auditLimits = { accepted: 10_000, refused: 1_000 } as const;
/** A caller's flood of one request displaces the caller's other entries only down to this many repeats. */
const KEPT_REPEATS = 10;

/** The parts of a refused request need not be valid, and it may lack its body. */
export function describeCall(
  action: EndpointName,
  { cluster, ...params }: Readonly<Record<string, string>>,
  parsed: { readonly query?: unknown; readonly body?: unknown } = {},
): Omit<AuditEntry, 'atMs'> {
  const fields: Fields = { ...Object(parsed.query), ...Object(parsed.body) };
  const named = [
    Object.values(params)[0],
    fields.nodes,
    fields.slot,
    fields.group,
    cluster ? undefined : fields.name,
  ];
  const target = named.find((value) => value !== undefined);
  const options = optionNames
    .map((name) => [name, String(fields[name] ?? false)])
    .filter(([, value]) => value !== 'false')
    .map(([name, value]) => (value === 'true' ? name : `${name}=${value}`));
  const isExec = action === 'recordExec' || action === 'runCommand';
  const isCopy = action === 'copyFromNode' || action === 'copyToNode';
  return defined({
    action,
    cluster: cluster?.slice(0, MAX_WORD),
    target: target === undefined ? undefined : textOf(target).slice(0, MAX_WORD),
    options: options.join(', ').slice(0, MAX_WORD) || undefined,
    command: isExec ? shortened(Object(parsed.body).command) : undefined,
    path: isCopy ? (fields.path as string | undefined)?.slice(0, MAX_PATH) : undefined,
  });
}

function textOf(value: unknown): string {
  if (Array.isArray(value)) return value.map(textOf).join(', ');
  return typeof value === 'string' ? value : JSON.stringify(value);
}

function shortened(command: string[] | undefined): string[] | undefined {
  const line = command?.join(' ') ?? '';
  return line.length <= MAX_COMMAND ? command : [`${line.slice(0, MAX_COMMAND)}…`];
}

/** An entry as an operator or a log gets it. A command or a path may contain a password. */
export function withoutSecrets({ command: _command, path: _path, ...entry }: AuditEntry): AuditEntry {
  return entry;
}

/**
 * The entries to delete, out of a list that is in the order of time. Refusals have their own limit. The caller with the most
 * entries loses some, and first those of the request that it has repeated most. So a flood removes only its own traces.
 */
export function surplusOf<T extends AuditEntry>(
  entries: readonly T[],
  limits: Record<keyof typeof auditLimits, number> = auditLimits,
): T[] {
  const refused = entries.filter(({ refusal }) => refusal !== undefined);
  const accepted = entries.filter(({ refusal }) => refusal === undefined);
  return [...surplusAbove(accepted, limits.accepted), ...surplusAbove(refused, limits.refused)];
}

function surplusAbove<T extends AuditEntry>(entries: readonly T[], limit: number): T[] {
  const callers = [...Map.groupBy(entries, ({ by }) => by).values()].map((own) => ({
    count: own.length,
    requests: [
      ...Map.groupBy(own, ({ action, cluster, target }) => `${action} ${cluster} ${target}`).values(),
    ],
  }));
  const surplus: T[] = [];
  while (entries.length - surplus.length > limit) {
    const caller = highest(callers, ({ count }) => count);
    const repeated = highest(caller.requests, ({ length }) => length);
    const oldest = highest(caller.requests, ([first]) => -(first?.atMs ?? Infinity));
    surplus.push((repeated.length > KEPT_REPEATS ? repeated : oldest).shift()!);
    caller.count -= 1;
  }
  return surplus;
}

function highest<T>(items: readonly T[], rank: (item: T) => number): T {
  return items.reduce((best, item) => (rank(item) > rank(best) ? item : best));
}
