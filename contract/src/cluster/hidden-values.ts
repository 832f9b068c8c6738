/** Finds passwords in texts that may quote a program. Reports and the control API's answers to viewers both use this. */

/** A shorter value, such as `true` or `leader`, is mostly an ordinary word. Hiding it everywhere would ruin a text. */
const MIN_LENGTH = 8;
const MIN_SECRET_LENGTH = 4;
const secretName = /(pass|password|passwd|passphrase|pwd?|secret|token|key|auth|credentials?|pin)$/i;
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
const inBase64 = (bytes: Uint8Array) =>
  btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')).replace(/=+$/, '');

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
    inBase64(new TextEncoder().encode(text)),
  ];
}

/** A hash of the `MIN_SECRET_LENGTH` characters from `at` on. */
function keyAt(text: string, at: number): number {
  let key = 0;
  for (let offset = 0; offset < MIN_SECRET_LENGTH; offset++)
    key = key * 127 + (text.charCodeAt(at + offset) & 255);
  return key;
}

/** How many characters of `value` begin at `at`: all, or those before the `…` of a shortened title. Otherwise 0. */
function matchedLength(text: string, at: number, value: string): number {
  let length = 0;
  while (length < value.length && text[at + length] === value[length]) length += 1;
  const isShortened = length >= MIN_SECRET_LENGTH && text[at + length] === '…';
  return length === value.length || isShortened ? length : 0;
}

/** Returns a copy of JSON data with each string changed. `isQuote` says whether its field may quote a program. */
export function mapTexts<T>(data: T, change: (text: string, isQuote: boolean) => string): T {
  const visit = (value: unknown, field: string): unknown => {
    if (typeof value === 'string') return change(value, quotingFields.has(field));
    if (Array.isArray(value)) return value.map((each) => visit(each, field));
    if (typeof value !== 'object' || value === null) return value;
    const copy: Record<string, unknown> = { ...value };
    for (const key in copy) copy[key] = visit(copy[key], programRecords.has(field) ? field : key);
    return copy;
  };
  return visit(data, '') as T;
}

/** Replaces known values by placeholders. */
export class HiddenValues {
  /** Placeholders by value, indexed by `keyAt`. A regular expression could not hold the keys of 10,000 nodes. */
  readonly #index = new Map<number, Map<string, string>>();

  addEnv(name: string, value: string, placeholder = placeholderOf(name)): void {
    const parts = [value, ...value.split(separator)].filter((part) => isRecognisable(name, part));
    this.#add(parts.flatMap(spellingsOf), placeholder);
  }

  /** Adds the content of a secret's file, and its longer lines. */
  addSecret(file: string, content: Uint8Array): void {
    const text = new TextDecoder().decode(content).trim();
    if (text.length < MIN_SECRET_LENGTH) return;
    const lines = text.split('\n').map((line) => line.trim());
    const parts = [text, ...lines.filter((line) => line.length >= MIN_LENGTH)];
    this.#add([...parts.flatMap(spellingsOf), inBase64(content)], `[secret ${file}]`);
  }

  hide(text: string): string {
    let result = '';
    let copied = 0;
    for (let at = 0; this.#index.size > 0 && at + MIN_SECRET_LENGTH <= text.length; at++) {
      const candidates = this.#index.get(keyAt(text, at));
      if (candidates === undefined) continue;
      let longest = { length: 0, placeholder: '' };
      for (const [value, placeholder] of candidates) {
        const length = matchedLength(text, at, value);
        if (length > longest.length) longest = { length, placeholder };
      }
      if (longest.length === 0) continue;
      result += text.slice(copied, at) + longest.placeholder;
      copied = at + longest.length;
      at = copied - 1;
    }
    return result + text.slice(copied);
  }

  /** Returns a record, an event or a sample without the values. */
  hideIn<T>(data: T): T {
    if (this.#index.size === 0) return data;
    return mapTexts(data, (text, isQuote) => (isQuote ? this.hide(text) : text));
  }

  #add(values: readonly string[], placeholder: string): void {
    if (values.length === 0) return;
    // With the placeholder among the values, a second pass changes nothing.
    for (const value of [...values, placeholder]) {
      const key = keyAt(value, 0);
      const known = this.#index.get(key) ?? new Map<string, string>();
      if (!known.has(value)) known.set(value, placeholder);
      this.#index.set(key, known);
    }
  }
}
