/** Reads the YAML of a scenario, and finds the line of each field. */
import { MAX_YAML_CHARACTERS, readYaml, YamlError, type YamlFile } from '@skep/contract/yaml/read-yaml';
import { type Document, isMap, isNode, isScalar, isSeq } from 'yaml';

export const MAX_SCENARIO_BYTES = MAX_YAML_CHARACTERS;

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

/** The plan of a study reads its text in five steps. */
let latest:
  | { readonly text: string; readonly keepsSpelling: boolean; readonly file: WeakRef<YamlFile> }
  | undefined;

function readOnce(text: string, keepsSpelling: boolean): YamlFile {
  const known = latest?.text === text && latest.keepsSpelling === keepsSpelling && latest.file.deref();
  if (known) return known;
  const file = readYaml(text, { keepsSpelling });
  latest = { text, keepsSpelling, file: new WeakRef(file) };
  return file;
}

export class ScenarioSource {
  /** The content of the file, not yet validated. */
  readonly value: unknown;
  /** See `YamlFile`. */
  readonly text: string;
  /** Sources of the same text may share this and `value`, so edit only a document from `readYaml`. */
  readonly document: Document;
  readonly isEmpty: boolean;
  readonly #file: YamlFile;

  /** Throws `ScenarioError` if the text is not valid YAML. */
  constructor(text: string, { keepsSpelling = true } = {}) {
    try {
      this.#file = readOnce(text, keepsSpelling);
    } catch (error) {
      throw error instanceof YamlError ? new ScenarioError(error.mistakes) : error;
    }
    this.text = this.#file.text;
    this.document = this.#file.document;
    this.isEmpty = this.#file.value === null;
    this.value = this.#file.value ?? {};
  }

  /** Returns the line of a field, or of its nearest parent if the field is missing. */
  lineOf(path: FieldPath): number | undefined {
    const offset = this.offsetOf(path);
    return offset === undefined ? undefined : this.#file.lineAt(offset);
  }

  /** Like `lineOf`, but counts characters. */
  offsetOf(path: FieldPath): number | undefined {
    let node: unknown = this.document.contents;
    let offset = this.document.contents?.range?.[0];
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
