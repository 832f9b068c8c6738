/** RFC 9457 problem documents, with a stable code for programs and a message for people. */
import * as z from 'zod';

export const ProblemCode = z.enum([
  'bad-request',
  'unauthorized',
  'forbidden',
  'not-found',
  'method-not-allowed',
  'cluster-exists',
  'cluster-deleting',
  'cluster-owned',
  'disk-protected',
  'disk-conflict',
  'token-conflict',
  'disks-unavailable',
  'node-not-found',
  'node-silent',
  'torrent-exists',
  'bad-metainfo',
  'no-index',
  'secret-unavailable',
  'iam-role-unavailable',
  'copy-failed',
  'scrape-failed',
  'index-unavailable',
  'fault-not-possible',
  'role-vacant',
  'files-not-possible',
  'clusters-not-possible',
  'runs-not-possible',
  'builds-not-possible',
  'builder-unavailable',
  'study-exists',
  'study-running',
  'no-results',
  'old-term',
  'wrong-generation',
  'generation-over',
  'position-gone',
  'join-refused',
  'budget-exhausted',
  'not-healed',
  'still-reporting',
  'held',
  'ring-changing',
  'ring-size',
  'update-running',
  'update-not-possible',
  'max-unavailable',
  'test-conflict',
  'no-free-address',
  'too-large',
  'too-many-requests',
  'store-unavailable',
  'internal',
]);
export type ProblemCode = z.infer<typeof ProblemCode>;

export const Problem = z
  .object({
    type: z.string(),
    title: z.string(),
    status: z.int(),
    code: ProblemCode,
    /** What went wrong here, and what to do about it. */
    detail: z.string(),
    /** For `bad-request`: the invalid fields. */
    issues: z.array(z.object({ path: z.string(), message: z.string() })).optional(),
    /** For `old-term` and `wrong-generation`: the current term or generation. */
    current: z.number().optional(),
  })
  .meta({ id: 'Problem' });
export type Problem = z.infer<typeof Problem>;
