import type { RunState } from '../api/study-endpoints.ts';

/** Whether a run or a study has reached a final state. */
export const hasEnded = ({ state }: { readonly state: RunState }): boolean =>
  state === 'finished' || state === 'cancelled';
