/**
 * Derives a deployment's progress from the output of the CDK CLI (`--progress events --ci`). Unknown lines
 * are ignored, so a newer CDK cannot break the command.
 */
import type { BoardRow } from '../../basics/terminal/board.ts';

export interface CdkProgress {
  readonly phase: 'synthesis' | 'assets' | 'resources';
  readonly done: number;
  /** Undefined if the CDK reports no total, as during a deletion. */
  readonly total?: number;
  /** Resources being created or deleted, oldest first. Maps logical id to type. */
  readonly busy: ReadonlyMap<string, string>;
  readonly finished: ReadonlySet<string>;
  /** CloudFormation's failure messages, in order of arrival. */
  readonly failures: readonly string[];
}

export const noProgress: CdkProgress = {
  phase: 'synthesis',
  done: 0,
  busy: new Map(),
  finished: new Set(),
  failures: [],
};

/** `Skep |  3/42 | 8:54:26 AM | CREATE_COMPLETE | AWS::SQS::Queue | Queue (Queue4A7E3555) reason`. */
const eventLine =
  /^\S+ \| +(?<done>\d+)(?:\/(?<total>\d+))? \| [^|]+ \| (?<status>[A-Z_]+) +\| (?<type>[\w:]+) +\| (?<id>\S+)(?: \([^)]+\))?(?: (?<reason>.+?))? *$/;

/** The `lifecycle` function adds this to a reason. That stream only repeats the reason. */
export const withoutLogStream = (reason: string): string =>
  reason.replace(/\.? CloudWatch Log Stream: failures\/\S+/, '');

export function advanceProgress(progress: CdkProgress, line: string): CdkProgress {
  const event = eventLine.exec(line)?.groups;
  if (event === undefined) {
    const startsAssets = progress.phase === 'synthesis' && /^\S+: start: (Building|Publishing) /.test(line);
    return startsAssets ? { ...progress, phase: 'assets' } : progress;
  }
  const { done = '0', total, status = '', type = '', id = '', reason } = event;
  const busy = new Map(progress.busy);
  const finished = new Set(progress.finished);
  // Skip the stack itself, which is always in progress. A finished resource stays finished, because events
  // with the same timestamp arrive in any order.
  if (type !== 'AWS::CloudFormation::Stack') {
    if (status.endsWith('_IN_PROGRESS')) {
      if (!finished.has(id)) busy.set(id, type);
    } else {
      busy.delete(id);
      finished.add(id);
    }
  }
  const failures =
    status.endsWith('_FAILED') && reason !== undefined ? [`${id}: ${withoutLogStream(reason)}`] : [];
  return {
    phase: 'resources',
    done: Math.max(progress.done, Number(done)),
    ...(total === undefined ? {} : { total: Number(total) }),
    busy,
    finished,
    failures: [...progress.failures, ...failures],
  };
}

const labels = { synthesis: 'template', assets: 'upload', resources: 'resources' } as const;

export function progressRows(progress: CdkProgress): BoardRow[] {
  const { phase, done, busy } = progress;
  // The CDK's total is an estimate, which an update or a rollback can exceed.
  const total = progress.total === undefined || done > progress.total ? undefined : progress.total;
  if (phase !== 'resources') return [{ label: labels[phase], fraction: undefined, detail: 'in progress' }];
  const [oldest] = busy;
  const waitsFor = oldest === undefined ? '' : `, waiting for ${oldest[0]} (${oldest[1]})`;
  return [
    {
      label: labels.resources,
      fraction: total === undefined ? undefined : done / Math.max(1, total),
      detail: `${done}${total === undefined ? '' : ` of ${total}`}${waitsFor}`,
    },
  ];
}
