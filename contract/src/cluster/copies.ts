/**
 * A copy is a stream of bytes that the control API passes between a caller and the node of a program. It carries a tar archive for
 * `skep cp`, the answer to a scrape, or the input and output of a command (see command-channel.ts).
 */
import * as z from 'zod';

export const TAR = 'application/x-tar';
export const BYTES = 'application/octet-stream';
/** The headers of a download: the id of its copy, and a limit on its size. Each entry counts as 512 bytes plus its content. */
export const copyHeaders = { id: 'skep-copy', bytes: 'skep-bytes' } as const;
/** Both ends give up on a copy that makes no progress for this long. A node may need minutes to sync a large one. */
export const COPY_STALL_MS = 600_000;

export const MAX_SCRAPE_BYTES = 8 * 2 ** 20;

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

const TerminalSize = z.int().min(0).max(65_535);

export const NodeCommand = z
  .strictObject({
    command: z
      .array(z.string().refine((word) => !word.includes('\0'), 'Remove the NUL characters.'))
      .refine(
        (words) => words.join(' ').length <= 16_384,
        'Shorten the command, or send a script as its input.',
      )
      .describe('A program and its arguments. Empty for a shell.'),
    terminal: z
      .strictObject({ type: z.string().regex(/^[\w.+-]{1,100}$/), columns: TerminalSize, rows: TerminalSize })
      .optional()
      .describe('Runs the command on a terminal. The node must be a container.'),
  })
  .meta({ id: 'NodeCommand' });

export const CopyOrder = z.discriminatedUnion('direction', [
  z.object({ direction: z.literal('from-node'), id: CopyId, path: NodePath }),
  z.object({
    direction: z.literal('to-node'),
    id: CopyId,
    path: NodePath,
    name: ArchiveEntry,
    replaces: z.boolean(),
  }),
  z.object({ direction: z.literal('scrape'), id: CopyId }),
  z.object({ direction: z.literal('command'), id: CopyId, ...NodeCommand.shape }),
]);
export type CopyOrder = z.infer<typeof CopyOrder>;

export const CopyResult = z
  .object({ problem: z.string().max(1_000).optional().describe('Missing if the copy is complete.') })
  .meta({ id: 'CopyResult' });
export type CopyResult = z.infer<typeof CopyResult>;

/** The name of a command in the events. The other words may hold a secret, and so may a word that sets a variable. */
export function programNameOf(command: readonly string[]): string {
  const isScript = command[0] === 'sh' && command[1] === '-c';
  return /^\s*([\w./-]{1,100})(\s|$)/.exec(command[isScript ? 2 : 0] ?? '')?.[1] ?? 'sh';
}
