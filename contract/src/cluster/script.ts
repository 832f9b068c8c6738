/** Test scripts: programs that every node runs as a self-test. A script passes if it exits with 0. */
import * as z from 'zod';
import { nameList, SlotName } from './identity.ts';

export const scriptLimits = {
  /** Size of the source as a JSON string. The source shares a stored row with the run's list of machines. */
  sourceBytes: 65_536,
  /** A result keeps this much of the end of the output. */
  outputCharacters: 2_000,
  defaultMs: 30_000,
  /** A run must fit into one call of a Lambda function. */
  maxMs: 600_000,
  /** How long the control API waits for results after the script's time limit. */
  reportMs: 30_000,
  /** Scripts that a cluster runs at the same time. */
  concurrent: 8,
} as const;

const languages = new Map([
  ['sh', 'shell'],
  ['py', 'python'],
  ['ts', 'typescript'],
] as const);
export type ScriptLanguage = 'shell' | 'python' | 'typescript';

/** The language that a file's extension stands for, if any. */
export function scriptLanguage(file: string): ScriptLanguage | undefined {
  return [...languages].find(([extension]) => file.endsWith(`.${extension}`))?.[1];
}

export const Script = z
  .strictObject({
    file: z
      .string()
      .max(200)
      .refine((file) => !/\p{C}/u.test(file), 'Remove the control characters from the name.')
      .refine(scriptLanguage, 'Use a script whose name ends in .sh, .py or .ts.')
      .optional()
      .describe(
        'The name of the script. Its extension (.sh, .py or .ts) selects the language. Without it, `source` is a ' +
          'shell command that runs where the program of the node runs.',
      ),
    source: z
      .string()
      .regex(/\S/, 'The script is empty. Add the commands to run.')
      .refine(
        (source) => new TextEncoder().encode(JSON.stringify(source)).length <= scriptLimits.sourceBytes,
        'The script is too long. Keep it under 64 KiB.',
      )
      .describe('The text of the script.'),
    nodes: nameList(SlotName, 10_000).optional().describe('By default, every serving node.'),
    limitMs: z
      .int()
      .min(1, 'Use a time limit above 0.')
      .max(scriptLimits.maxMs, 'Use a time limit of at most 10 minutes.')
      .default(scriptLimits.defaultMs)
      .describe('After this time, the node kills the script and its child processes. The script then fails.'),
  })
  .meta({ id: 'Script' });
export type Script = z.infer<typeof Script>;

const MAX_TITLE_LENGTH = 60;

/** The name of a script's file, or the beginning of its command. */
export function scriptTitle({ file, source }: Pick<Script, 'file' | 'source'>): string {
  const command = source.trim().replace(/[\s\p{C}]+/gu, ' ');
  return file ?? (command.length > MAX_TITLE_LENGTH ? `${command.slice(0, MAX_TITLE_LENGTH)}…` : command);
}

/** A shell exits with this code if it cannot find a command. */
export const NOT_FOUND_CODE = 127;
