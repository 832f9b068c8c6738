/** Reads the YAML of a scenario, and finds the line of each field. */
import { yamlOptions } from '@skep/contract/yaml-options';
import { type Document, isMap, isNode, isScalar, isSeq, LineCounter, parseDocument } from 'yaml';

export const MAX_SCENARIO_BYTES = 1_000_000;

export type FieldPath = readonly (string | number)[];

export interface Mistake {
  /** Counted from 1. Absent if the mistake is not in the file. */
  readonly line?: number;
  /** For example `timeline[2].fault.nodes`. */
  readonly field?: string;
  readonly message: string;
  /** The variants that have the mistake. Absent if all have it. */
  readonly variants?: readonly string[];
}

export class ScenarioError extends Error {
  readonly mistakes: readonly Mistake[];

  constructor(mistakes: readonly Mistake[]) {
    super(mistakes.map((mistake) => describeMistake('scenario', mistake)).join('\n'));
    this.name = 'ScenarioError';
    this.mistakes = mistakes;
  }
}

/** Formats a mistake as `FILE:LINE: FIELD: MESSAGE`, which editors can jump to. */
export function describeMistake(file: string, { line, field, message, variants = [] }: Mistake): string {
  const text = [line === undefined ? file : `${file}:${line}`, field, message].filter(Boolean).join(': ');
  if (variants.length === 0) return text;
  return `${text} (variant ${variants[0]}${variants.length > 1 ? ` and ${variants.length - 1} more` : ''})`;
}

export class ScenarioSource {
  /** The content of the file, not yet validated. */
  readonly value: unknown;
  readonly #lines = new LineCounter();
  readonly #document: Document;

  /** Throws `ScenarioError` if the text is not valid YAML. */
  constructor(text: string) {
    if (text.length > MAX_SCENARIO_BYTES) {
      throw new ScenarioError([{ message: `The scenario is larger than ${MAX_SCENARIO_BYTES} bytes.` }]);
    }
    this.#document = parseDocument(text, { ...yamlOptions, lineCounter: this.#lines, prettyErrors: false });
    const mistakes = this.#document.errors.map(({ pos, message }) => ({
      line: this.#lines.linePos(pos[0]).line,
      message: `${message}.`,
    }));
    if (mistakes.length > 0) throw new ScenarioError(mistakes);
    try {
      this.value = this.#document.toJS(yamlOptions) ?? {};
      // Throws if an alias contains itself.
      JSON.stringify(this.value);
    } catch {
      const message = `A YAML alias is unknown, circular or used over ${yamlOptions.maxAliasCount} times, or a merge key (<<) does not name a map.`;
      throw new ScenarioError([{ message }]);
    }
  }

  /** Returns the line of a field, or of its nearest parent if the field is missing. */
  lineOf(path: FieldPath): number | undefined {
    const offset = this.offsetOf(path);
    return offset === undefined ? undefined : this.#lines.linePos(offset).line;
  }

  /** Like `lineOf`, but counts characters. */
  offsetOf(path: FieldPath): number | undefined {
    let node: unknown = this.#document.contents;
    let offset = this.#document.contents?.range?.[0];
    for (const part of path) {
      if (isMap(node)) {
        const pair = node.items.find(({ key }) => isScalar(key) && String(key.value) === String(part));
        if (pair === undefined) break;
        if (isScalar(pair.key)) offset = pair.key.range?.[0] ?? offset;
        node = pair.value;
      } else if (isSeq(node)) {
        node = node.items[Number(part)];
        if (isNode(node)) offset = node.range?.[0] ?? offset;
      } else break;
    }
    return offset;
  }
}

/** Formats a field's path, for example `timeline[2].fault.nodes`. */
export function fieldName(path: FieldPath): string {
  return path
    .map((part, index) => (typeof part === 'number' ? `[${part}]` : `${index > 0 ? '.' : ''}${part}`))
    .join('');
}
