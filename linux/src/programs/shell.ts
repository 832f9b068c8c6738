/** Builds the shell commands that give a program its variables and its user. */
import type { ProgramSpec } from './programs.ts';

export const quote = (word: string) => `'${word.replaceAll("'", `'\\''`)}'`;

/** Splits the value of a variable where it names itself, as in `PATH: /opt/bin:$PATH`. */
export const splitAtOwnName = (name: string, value: string): string[] =>
  value.split(new RegExp(`\\$(?:${name}\\b|\\{${name}\\})`));

/**
 * On the way to a user's command, each of its variables has this before its name. Otherwise LD_PRELOAD or PATH would
 * also change the tools that start the command. Arguments cannot carry the values, because other users can read them.
 */
export const HIDDEN = 'SKEP_HIDDEN_';

/** The start of a command line that gives these hidden variables their names back, and then runs a command. */
export function withVariables(names: readonly string[]): string[] {
  const steps = names.map((name) => `export ${name}="$${HIDDEN}${name}"; unset ${HIDDEN}${name}; `);
  return ['/bin/sh', '-c', `${steps.join('')}exec "$@"`, 'sh'];
}

export const exportsOf = (env: ProgramSpec['env'] = {}, prefix = ''): string[] =>
  Object.entries(env).map(
    ([name, value]) => `export ${prefix}${name}=${splitAtOwnName(name, value).map(quote).join(`"$${name}"`)}`,
  );

/** The start of a command line that gives HOME to `user`, and then runs a command as that user. */
export const asUser = (user: string): string[] => [
  'sh',
  '-c',
  'chown "$0:" "$HOME" && exec setpriv --reuid "$0" --regid "$(id -g "$0")" --init-groups "$@"',
  user,
];

/**
 * Returns a script that runs its arguments, or a shell, as a program with this `spec` would run. It gives its
 * processes the `mark` of a guard. An image has its own working directory and home, and may have no shell. Its
 * processes end with their container.
 */
export function execScript(
  { env, directory, startIn, searchPath }: ProgramSpec,
  { image, user }: { image?: string | undefined; user?: string | undefined },
  mark: number,
): string {
  const isImage = image !== undefined;
  const prefix = [...(user === undefined ? [] : asUser(user)), ...withVariables(Object.keys(env ?? {}))].map(
    quote,
  );
  return [
    ...(isImage ? [] : exportsOf({ HOME: directory, TMPDIR: directory, LANG: 'C.UTF-8' })),
    ...(isImage || searchPath === undefined ? [] : [`export PATH=${quote(searchPath)}`]),
    ...exportsOf(env, isImage ? '' : HIDDEN),
    isImage ? '' : `ulimit -S -m ${mark} 2>/dev/null`,
    isImage ? '' : `cd ${quote(directory)}`,
    startIn ? `cd ${quote(startIn)} 2>/dev/null` : '',
    '[ $# -gt 0 ] || set -- "$(command -v bash || echo sh)"',
    isImage
      ? 'exec /.skep/busybox sh /.skep/start.sh unlimited "$@"\n'
      : ['exec', ...prefix, '"$@"\n'].join(' '),
  ].join('\n');
}
