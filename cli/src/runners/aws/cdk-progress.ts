/** Derives a deployment's progress from the events of the CDK. */
import type { BoardRow } from '../../basics/terminal/board.ts';
import type { CdkEvent } from './cdk.ts';

export interface CdkProgress {
  readonly phase: 'synthesis' | 'assets' | 'resources';
  readonly done: number;
  /** Undefined if the CDK reports no total, as during a deletion. */
  readonly total?: number | undefined;
  /** Resources being created or deleted, oldest first. Maps the construct's path to its type. */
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

/** The `lifecycle` function adds this to a reason. That stream only repeats the reason. */
export const withoutLogStream = (reason: string): string =>
  reason.replace(/\.? CloudWatch Log Stream: failures\/\S+/, '');

export function advanceProgress(progress: CdkProgress, event: CdkEvent): CdkProgress {
  if (event.kind === 'asset')
    return progress.phase === 'synthesis' ? { ...progress, phase: 'assets' } : progress;
  const { done, total, status, type, path, reason } = event;
  const busy = new Map(progress.busy);
  const finished = new Set(progress.finished);
  // Skip the stack itself, which is always in progress. A finished resource stays finished, because events
  // with the same timestamp arrive in any order.
  if (type !== 'AWS::CloudFormation::Stack') {
    if (status.endsWith('_IN_PROGRESS')) {
      if (!finished.has(path)) busy.set(path, type);
    } else {
      busy.delete(path);
      finished.add(path);
    }
  }
  const failures =
    status.endsWith('_FAILED') && reason !== undefined ? [`${path}: ${withoutLogStream(reason)}`] : [];
  return {
    phase: 'resources',
    done: Math.max(progress.done, done),
    total,
    busy,
    finished,
    failures: [...progress.failures, ...failures],
  };
}

const labels = { synthesis: 'template', assets: 'upload', resources: 'resources' } as const;

export function progressRows(progress: CdkProgress, hasEnded = false): BoardRow[] {
  const { phase, done, busy } = progress;
  if (hasEnded) return [{ label: labels[phase], fraction: 1, detail: 'done' }];
  // The CDK's total is an estimate, which an update or a rollback can exceed.
  const total = progress.total === undefined || done > progress.total ? undefined : progress.total;
  if (phase !== 'resources') return [{ label: labels[phase], fraction: undefined, detail: 'in progress' }];
  const [oldest] = busy;
  const waitsFor = oldest === undefined ? '' : `, waiting for ${oldest[0]} (${oldest[1]})`;
  return [
    {
      label: labels.resources,
      fraction: total === undefined ? undefined : done / Math.max(1, total),
      detail: `${done}${total === undefined ? ' changed' : ` of ${total}`}${waitsFor}`,
    },
  ];
}
