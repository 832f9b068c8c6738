/** Copies of files to and from the node of a program. They travel through the control API as tar archives. */
import * as z from 'zod';

export const TAR = 'application/x-tar';
/** The headers of a download: the id of its copy, and the approximate size of its files in bytes. */
export const copyHeaders = { id: 'skep-copy', bytes: 'skep-bytes' } as const;
/** Both ends give up on a copy that makes no progress for this long. A node may need minutes to sync a large one. */
export const COPY_STALL_MS = 600_000;

export const CopyId = z.string().regex(/^[0-9a-f]{16}$/);

export const NodePath = z
  .string()
  .min(1)
  .max(4_096)
  .refine((path) => !/\p{Cc}/u.test(path), 'Remove the control characters from the path.')
  .describe('A path on the node. A relative one starts in `SKEP_DATA`.');

export const ArchiveEntry = z
  .string()
  .max(255)
  .refine(
    (name) => /^(?!\.\.$)[^/\p{Cc}]+$/u.test(name),
    'Write the name of a file or a folder, without a path.',
  )
  .describe(
    'The file or folder at the top of the archive. With `.`, the whole archive is the content of a folder.',
  );

export const CopyOrder = z.discriminatedUnion('direction', [
  z.object({ direction: z.literal('from-node'), id: CopyId, path: NodePath }),
  z.object({
    direction: z.literal('to-node'),
    id: CopyId,
    path: NodePath,
    name: ArchiveEntry,
    replaces: z.boolean(),
  }),
]);
export type CopyOrder = z.infer<typeof CopyOrder>;

export const CopyResult = z
  .strictObject({ problem: z.string().max(1_000).optional().describe('Missing if the copy is complete.') })
  .meta({ id: 'CopyResult' });
export type CopyResult = z.infer<typeof CopyResult>;
