import { formatMetric, MAX_LATE_MS, type RunRecord } from '@skep/contract';

const NAMED_ACTIONS = 3;

/** Names the latest actions of a run, if any were more than a second late. */
export function describeLateActions({ actions = [] }: Pick<RunRecord, 'actions'>): string | undefined {
  const late = actions
    .filter(({ lateMs }) => lateMs > MAX_LATE_MS)
    .sort((one, other) => other.lateMs - one.lateMs);
  if (late.length === 0) return undefined;
  const names = late.slice(0, NAMED_ACTIONS).map(({ entry, action, plannedMs, atMs }) => {
    return `the ${action} of ${entry} came at ${formatMetric(atMs, 'ms')} instead of ${formatMetric(plannedMs, 'ms')}`;
  });
  if (late.length > NAMED_ACTIONS) names.push(`${late.length - NAMED_ACTIONS} more were over a second late`);
  return names.join('; ');
}
