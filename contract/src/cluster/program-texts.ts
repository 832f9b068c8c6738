/** The values of a group that no shell reads: those of `env`, and the words of each command that is a list. A program gets them as text. */
import type { GroupSpec } from './group-spec.ts';
import { isProgram, type Layout, programGroups } from './layout.ts';
import { MemberCommand } from './membership.ts';

type Word = string | number | boolean;
type Texts = Pick<GroupSpec, 'env' | 'command' | 'preStop' | 'ready' | 'members' | 'leader'>;
type Field = keyof Texts;

/** The commands of a field. Only `members` has several. */
function commandsOf(group: Texts, field: Exclude<Field, 'env'>) {
  if (field === 'members') return MemberCommand.options.map((name) => group.members?.[name]);
  return [field === 'ready' ? group.ready?.command : group[field]];
}

/** Each value of a field, with its name or its position. */
function wordsOf(group: Texts, field: Field): [place: string, word: Word][] {
  if (field === 'env') return Object.entries(group.env ?? {});
  return commandsOf(group, field).flatMap((command) =>
    Array.isArray(command) ? command.map((word, index): [string, Word] => [`word ${index + 1}`, word]) : [],
  );
}

/** The group with these values as its program receives them. So quotes around `8080` are no change. */
export function withTexts<G extends Texts>(group: G): G {
  const { env, command, preStop, ready } = group;
  return {
    ...group,
    ...(env && {
      env: Object.fromEntries(Object.entries(env).map(([name, value]) => [name, String(value)])),
    }),
    ...(Array.isArray(command) && { command: command.map(String) }),
    ...(Array.isArray(preStop) && { preStop: preStop.map(String) }),
    ...(Array.isArray(ready?.command) && { ready: { ...ready, command: ready.command.map(String) } }),
  };
}

/** A double has only so many decimal digits for certain. */
const EXACT_DIGITS = 15;

function isExact(value: number): boolean {
  const text = String(value);
  return (
    Number.isSafeInteger(value) ||
    (!Number.isInteger(value) && !text.includes('e') && text.replace(/\D/g, '').length <= EXACT_DIGITS)
  );
}

/** The variables that a program's agent sets. */
export function programVariables(
  spec: Layout,
  { files, secrets }: Pick<GroupSpec, 'files' | 'secrets'>,
): string[] {
  const ofNode =
    'SLOT GENERATION INCARNATION GROUP INDEX ADDRESS PUBLIC_ADDRESS NODES START REGION PEERS NEIGHBOURS SEED DATA MEMBERS FOUNDING';
  const ofGroups = programGroups(spec).flatMap(({ name }) => [`PEERS_${name}`, `PUBLIC_PEERS_${name}`]);
  const own = [
    ...ofNode.split(' '),
    ...ofGroups,
    ...(files ? ['FILES'] : []),
    ...(secrets ? ['SECRETS'] : []),
  ];
  return [
    ...own.map((name) => `SKEP_${name.toUpperCase()}`),
    'ANTITHESIS_SDK_LOCAL_OUTPUT',
    'PYTHONUNBUFFERED',
  ];
}

const clientVariables = [
  'TORRENT',
  'FOLDER',
  'HOST',
  'PORT',
  'UP_LIMIT',
  'DOWN_LIMIT',
  'SKEP_OFFLINE',
  'SKEP_FILES',
];

/** As in Compose: `${NAME}`, or a form with a default, such as `${NAME:-value}`. */
const reference = /\$\{([A-Z_][A-Z0-9_]*)(\}|:?[-?+=])/g;

/** In `[sh, -c, TEXT]`, that shell replaces the variables. */
function isForShell(words: readonly Word[], index: number): boolean {
  const hasShell = words.slice(0, index).some((word) => /(^|\/)(ba|da|a|z|k)?sh$/.test(String(word)));
  return hasShell && /^-[a-z]*c[a-z]*$/.test(String(words[index - 1]));
}

/** Explains why a program would not get a value of this field as its user means it. */
export function textRefusal(spec: Layout, group: GroupSpec, field: Field): string | undefined {
  const entries = wordsOf(group, field);
  const words = entries.map(([, word]) => word);
  const known = new Set(isProgram(group) ? programVariables(spec, group) : clientVariables);
  if (field === 'members') known.add('SKEP_MEMBER');
  if (field !== 'env') for (const name of Object.keys(group.env ?? {})) known.add(name);
  for (const [index, [place, word]] of entries.entries()) {
    if (typeof word === 'number' && !isExact(word))
      return `The number in ${place} is not exact, and the program would get ${word}. Write it as a text, in quotes.`;
    // A variable can use the earlier ones, and the value that it has on the node.
    if (field === 'env') known.add(place);
    if (field !== 'env' && isForShell(words, index)) continue;
    const unknown = String(word)
      .matchAll(reference)
      .find(([, name, end]) => end !== '}' || !known.has(name!));
    if (unknown !== undefined) return describeUnknown(place, unknown[1]!, unknown[2] !== '}');
  }
  return undefined;
}

function describeUnknown(place: string, name: string, hasDefault: boolean): string {
  const reason = hasDefault
    ? `Skep has no defaults for variables such as ${name}`
    : `Skep has no variable ${name}`;
  return (
    `${reason}, and takes none from your shell or from .env, so the program would get this very text in ${place}. ` +
    'Write the value itself, or give a password through `secrets`. ' +
    `If you mean the text, put \`DOLLAR: $\` at the top of \`env\`, and write \${DOLLAR}{${name}${hasDefault ? '…' : ''}}.`
  );
}
