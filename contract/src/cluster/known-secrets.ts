/** The list of known secrets, which finds them in texts. Runs, reports and the control API's answers all use it. */
import type * as z from 'zod';
import type { KnownSecret } from './secrets.ts';

/** A shorter value, such as `true` or `leader`, is mostly an ordinary word. Hiding it everywhere would ruin a text. */
const MIN_LENGTH = 8;
const MIN_SECRET_LENGTH = 4;
/** A part of a password that has this length is no ordinary word, wherever it was cut. */
const LONG_PART = 16;
const urlWithPassword = /:\/\/[^/@:\s]*:([^/@\s]+)@/;
const SECRET_WORD = '(?:pass|password|passwd|passphrase|pwd?|secret|token|key|auth|credentials?|pin)';
const secretName = new RegExp(`${SECRET_WORD}$`, 'i');
/** A password in a file of settings, as in `requirepass X`, `DB_PASSWORD='X'` or `"token": "X"`, or in a URL. */
const passwordInFile = new RegExp(
  `${SECRET_WORD}["']?[ \\t=:]+(?:"([^"\\n]+)"|'([^'\\n]+)'|(\\S+))|${urlWithPassword.source}`,
  'gi',
);
/** A setting such as `auth true` has no password. */
const switchValue = /^(true|false|none|null)\W*$/i;
/** The node replaces the variables in a value, and a log splits its lines. So only the parts between them can be found. */
const separator = /\$\{\w+\}|\$[A-Z_][A-Z0-9_]*|\r?\n/;

/** The fields of records, events and samples that may quote a program or a command. The others are names that readers rely on. */
const quotingFields = new Set(
  [
    'command condition crash detail ending evidence expected hiddenCrash log message metrics output problem',
    'reason script tags value values waitsFor warnings words',
  ].flatMap((line) => line.split(' ')),
);
/** A program chooses the keys of these fields. */
const programRecords = new Set(['metrics', 'tags', 'values']);

export const isSecretName = (name: string): boolean => secretName.test(name);

export const placeholderOf = (name: string): string => `[env ${name}]`;

function isRecognisable(name: string, text: string): boolean {
  if (isSecretName(name)) return text.length >= MIN_SECRET_LENGTH;
  return text.length >= MIN_LENGTH && Number.isNaN(Number(text));
}

const inJson = (text: string) => JSON.stringify(text).slice(1, -1);
const toBase64 = (bytes: Uint8Array) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
const fromBase64 = (text: string) => Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
const withoutPadding = (base64: string) => base64.replace(/=+$/, '');

/** The text as it is, and as JSON, Python, a URL, CSV, HTML and base64 write it. */
function spellingsOf(text: string): string[] {
  const json = inJson(text);
  const ascii = json.replace(
    /[\u007f-\uffff]/g,
    (each) => `\\u${each.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  const python = text.replaceAll('\\', '\\\\');
  const printed = [text, json, ascii, python, python.replaceAll("'", "\\'")];
  return [
    ...printed,
    // An agent's log wraps each line of its program in JSON.
    ...printed.map(inJson),
    encodeURIComponent(text.toWellFormed()),
    text.replaceAll('"', '""'),
    text.replaceAll('&', '&amp;').replaceAll('"', '&quot;').replaceAll('<', '&lt;'),
    withoutPadding(toBase64(new TextEncoder().encode(text))),
  ];
}

/** A hash of the `MIN_SECRET_LENGTH` characters from `at` on. */
function keyAt(text: string, at: number): number {
  let key = 0;
  for (let offset = 0; offset < MIN_SECRET_LENGTH; offset++)
    key = key * 127 + (text.charCodeAt(at + offset) & 255);
  return key;
}

/** The texts to look for: the whole value, its longer lines and the passwords in them, in all spellings. */
function textsOf({ kind, name, value }: KnownSecret): string[] {
  if (kind === 'env')
    return [value, ...value.split(separator)]
      .filter((part) => isRecognisable(name, part))
      .flatMap(spellingsOf);
  const text = new TextDecoder().decode(fromBase64(value)).trim();
  if (text.length < MIN_SECRET_LENGTH) return [];
  const lines = text.split('\n').map((line) => line.trim());
  const passwords = Array.from(text.matchAll(passwordInFile), (match) => match.slice(1).join(''));
  const parts = [
    text,
    ...lines.filter((line) => line.length >= MIN_LENGTH),
    ...passwords.filter((password) => password.length >= MIN_SECRET_LENGTH && !switchValue.test(password)),
  ];
  return [...parts.flatMap(spellingsOf), withoutPadding(value)];
}

/** Finds the entries of each `env` in a spec or a scenario. The keys of `vary` are paths, such as `cluster.groups.db.env.MODE`. */
export function envIn(data: unknown, path = ''): KnownSecret[] {
  if (Array.isArray(data)) return data.flatMap((each) => envIn(each, path));
  if (typeof data === 'object' && data !== null)
    return Object.entries(data).flatMap(([key, each]) => envIn(each, `${path}.${key}`));
  const name = /\.env\.(\w+)$/.exec(path)?.[1];
  return name === undefined || data === null ? [] : [{ kind: 'env', name, value: String(data) }];
}

interface MapOptions {
  /** The result still fits this schema, so that its readers accept it. */
  readonly schema?: z.ZodType | undefined;
  /** The fields that stay as they are. */
  readonly except?: readonly string[];
}

/** Returns a copy of JSON data with each string changed. `isQuote` says whether its field may quote a program. */
export function mapTexts<T>(
  data: T,
  change: (text: string, isQuote: boolean) => string,
  { schema, except }: MapOptions = {},
): T {
  let hasChanged = false;
  const visit = (value: unknown, field: string): unknown => {
    if (except?.includes(field)) return value;
    if (typeof value === 'string') {
      const changed = change(value, quotingFields.has(field));
      hasChanged ||= changed !== value;
      return changed;
    }
    if (Array.isArray(value)) return value.map((each) => visit(each, field));
    if (typeof value !== 'object' || value === null) return value;
    const copy: Record<string, unknown> = { ...value };
    for (const key in copy) copy[key] = visit(copy[key], programRecords.has(field) ? field : key);
    return copy;
  };
  const result = visit(data, '') as T;
  if (hasChanged)
    for (const issue of schema?.safeParse(result).error?.issues ?? []) repair(result, data, issue);
  return result;
}

/** A placeholder can make a text longer than its field allows, and a password can be one of Skep's own fixed words. */
function repair(changed: unknown, original: unknown, issue: z.core.$ZodIssue): void {
  const parentIn = (data: unknown) => issue.path.slice(0, -1).reduce((part, key) => part[key], Object(data));
  const key = issue.path.at(-1)!;
  const parent = parentIn(changed);
  if (issue.code === 'invalid_value') parent[key] = parentIn(original)[key];
  if (issue.code === 'too_big' && issue.origin === 'string')
    parent[key] = parent[key].slice(0, issue.maximum);
}

/**
 * With `passwords`, the list hides only `secrets`, and the variables that look like a password. The other values of `env`
 * are mostly settings, without which a log or a metric is of little use.
 */
export type Scope = 'all' | 'passwords';

/** One text to look for. */
interface Entry {
  readonly text: string;
  readonly placeholder: string;
  isPassword: boolean;
}

/** A few characters of an entry, from `offset` on. A search begins where a text has them. */
interface Anchor {
  readonly entry: Entry;
  readonly offset: number;
}

/** Compares the text with an entry in both directions from its anchor. Returns the range to hide, if there is one. */
function rangeAt(
  text: string,
  at: number,
  { entry, offset }: Anchor,
): [from: number, to: number] | undefined {
  const start = at - offset;
  let from = offset;
  let to = offset;
  while (from > 0 && text[start + from - 1] === entry.text[from - 1]) from -= 1;
  while (to < entry.text.length && text[start + to] === entry.text[to]) to += 1;
  const range: [number, number] = [start + from, start + to];
  const isShortenedTitle = from === 0 && text[start + to] === '…';
  if (to - from === entry.text.length || isShortenedTitle) return range;
  // Agents and reports cut long output at any place, so a part of a password counts too.
  if (!entry.isPassword || entry.text === entry.placeholder || to - from < MIN_LENGTH) return undefined;
  // A short part is more likely an ordinary text, unless it stops in the middle of one of the password's words.
  const isCutAt = (edge: number) => isInsideWord(entry.text, edge) && !isInsideWord(text, start + edge);
  if (to - from < LONG_PART && !isCutAt(from) && !isCutAt(to)) return undefined;
  // The space before the last word of a line often matches by chance.
  return entry.text[from] === ' ' ? [start + from + 1, start + to] : range;
}

/** Whether a word goes on across this place. The last character of an escape, such as `%2F` or `\n`, belongs to no word. */
function isInsideWord(text: string, at: number): boolean {
  return at < text.length && /(?<!%\w|\\)\w\w$/.test(text.slice(Math.max(0, at - 3), at + 1));
}

/** Replaces known values by placeholders. The list exists only in memory. */
export class KnownSecrets {
  /** By variable or file. Each further value gets a number, so that values that differ still differ when they are hidden. */
  readonly #values = new Map<string, Set<string>>();
  readonly #entries = new Map<string, Entry>();
  /** By their characters. A regular expression could not hold the keys of 10,000 nodes. */
  readonly #anchors = new Map<string, Anchor[]>();
  /** The `keyAt` of each anchor. Most places of a text need no other check. */
  readonly #keys = new Set<number>();
  readonly #variant: string;
  #hasPasswords = false;

  /** A value that is part of the `variant`'s name, as in `MODE=gossipsub`, is a label that the user has chosen. It stays. */
  constructor(variant = '') {
    this.#variant = variant;
  }

  add(secret: KnownSecret): void {
    const { kind, name, value } = secret;
    if (`${this.#variant},`.includes(`${name}=${value},`)) return;
    const label = `${kind} ${name}`;
    const values = this.#values.get(label) ?? new Set<string>();
    const texts = values.has(value) ? [] : textsOf(secret);
    if (texts.length === 0) return;
    this.#values.set(label, values.add(value));
    const placeholder = values.size > 1 ? `[${label} ${values.size}]` : `[${label}]`;
    const isPassword = kind === 'secret' || isSecretName(name) || urlWithPassword.test(value);
    this.#hasPasswords ||= isPassword;
    // With the placeholder among the texts, a second pass changes nothing.
    for (const text of [...texts, placeholder]) this.#addEntry({ text, placeholder, isPassword });
  }

  isEmpty(scope: Scope): boolean {
    return scope === 'all' ? this.#entries.size === 0 : !this.#hasPasswords;
  }

  hide(text: string, scope: Scope = 'all'): string {
    if (this.isEmpty(scope)) return text;
    let result = '';
    let copied = 0;
    for (let at = 0; at + MIN_SECRET_LENGTH <= text.length; at++) {
      const match = this.#keys.has(keyAt(text, at)) && this.#longestAt(text, at, scope);
      if (!match) continue;
      result += text.slice(copied, Math.max(copied, match.from)) + match.placeholder;
      copied = match.to;
      at = copied - 1;
    }
    return result + text.slice(copied);
  }

  /** Returns a record, an event or a sample without the values. */
  hideIn<T>(data: T, { scope = 'all', ...options }: MapOptions & { readonly scope?: Scope } = {}): T {
    if (this.isEmpty(scope)) return data;
    return mapTexts(data, (text, isQuote) => (isQuote ? this.hide(text, scope) : text), options);
  }

  #longestAt(text: string, at: number, scope: Scope) {
    let longest: { from: number; to: number; placeholder: string } | undefined;
    for (const length of [MIN_SECRET_LENGTH, MIN_LENGTH]) {
      for (const anchor of this.#anchors.get(text.slice(at, at + length)) ?? []) {
        const { isPassword, placeholder } = anchor.entry;
        const [from, to] = ((isPassword || scope === 'all') && rangeAt(text, at, anchor)) || [0, 0];
        if (to - from > (longest ? longest.to - longest.from : 0)) longest = { from, to, placeholder };
      }
    }
    return longest;
  }

  #addEntry(entry: Entry): void {
    const { text } = entry;
    const known = this.#entries.get(text);
    if (known !== undefined) {
      known.isPassword ||= entry.isPassword;
      return;
    }
    this.#entries.set(text, entry);
    // All PEM keys begin with dashes. With a short anchor, each ruler in a log would be compared with all of them.
    const length = text.length < LONG_PART ? MIN_SECRET_LENGTH : MIN_LENGTH;
    for (const offset of new Set([0, text.length - length])) {
      const characters = text.slice(offset, offset + length);
      const anchors = this.#anchors.get(characters) ?? [];
      anchors.push({ entry, offset });
      this.#anchors.set(characters, anchors);
      this.#keys.add(keyAt(characters, 0));
    }
  }
}
