/** Turns the `command` and `env` of a group into a program to start. */
import type { AgentConfig, RunProgram } from '@skep/contract';
import type { ProgramSpec } from './programs.ts';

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

export const quote = (word: string) => `'${word.replaceAll("'", `'\\''`)}'`;

/** Splits the value of a variable where it names itself, as in `PATH: /opt/bin:$PATH`. */
export const splitAtOwnName = (name: string, value: string): string[] =>
  value.split(new RegExp(`\\$(?:${name}\\b|\\{${name}\\})`));

export const exportsOf = (env: ProgramSpec['env'] = {}): string[] =>
  Object.entries(env).map(
    ([name, value]) => `export ${name}=${splitAtOwnName(name, value).map(quote).join(`"$${name}"`)}`,
  );

/** The start of a command line that gives HOME to `user`, and then runs a command as that user. */
export const asUser = (user: string): string[] => [
  'sh',
  '-c',
  'chown "$0:" "$HOME" && exec setpriv --reuid "$0" --regid "$(id -g "$0")" --init-groups "$@"',
  user,
];

/**
 * The text of `EXEC_SCRIPT`, which gives its processes the `mark` of a guard. An image has its own working directory and
 * home, and may have no shell. Its processes end with their container.
 */
export function execScript(
  { env, directory, startIn }: ProgramSpec,
  { image, user }: Pick<AgentConfig, 'image' | 'user'>,
  mark: number,
): string {
  const isImage = image !== undefined;
  const prefix = user === undefined ? [] : asUser(user).map(quote);
  return [
    ...(isImage ? [] : exportsOf({ HOME: directory, TMPDIR: directory, LANG: 'C.UTF-8' })),
    ...exportsOf(env),
    isImage ? '' : `ulimit -S -m ${mark} 2>/dev/null`,
    isImage ? '' : `cd ${quote(directory)}`,
    startIn ? `cd ${quote(startIn)} 2>/dev/null` : '',
    '[ $# -gt 0 ] || set -- "$(command -v bash || echo sh)"',
    isImage
      ? 'exec /.skep/busybox sh /.skep/start.sh unlimited "$@"\n'
      : ['exec', ...prefix, '"$@"\n'].join(' '),
  ].join('\n');
}
