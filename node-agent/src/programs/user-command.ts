/** Turns the `command` and `env` of a group into a program to start. */
import type { RunProgram } from '@skep/contract';
import type { ProgramSpec } from '@skep/linux';

/**
 * The program receives `variables` and the group's `env`. No shell reads a list or a value of `env`, so this function
 * replaces `$NAME` and `${NAME}` there. It leaves unknown names as they are.
 */
export function userCommand(
  { command, env: extra = {} }: Pick<RunProgram, 'command' | 'env'>,
  variables: Readonly<Record<string, string>>,
): Pick<ProgramSpec, 'command' | 'args' | 'env'> {
  const env = { ...variables };
  const expand = (word: unknown) =>
    String(word).replace(/\$(?:(\w+)|\{(\w+)\})/g, (all, bare, braced) =>
      Object.hasOwn(env, bare ?? braced) ? env[bare ?? braced]! : all,
    );
  for (const [name, value] of Object.entries(extra)) env[name] = expand(value);
  const [first, ...args] = typeof command === 'string' ? ['sh', '-c', command] : (command ?? []).map(expand);
  return { command: first, args, env };
}
