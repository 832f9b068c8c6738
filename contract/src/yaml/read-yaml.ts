/**
 * The one reader of all YAML that a user writes. The `yaml` package parses the text. Its own conversion to values loses the spelling
 * of numbers, and needs quadratic time for many keys or aliases, so `values.ts` takes its place.
 */
import {
  type Document,
  isScalar,
  LineCounter,
  parse,
  parseAllDocuments,
  parseDocument,
  type Scalar,
  type Tags,
} from 'yaml';
import { plainValueOf, YamlMistake } from './values.ts';

export const MAX_YAML_CHARACTERS = 1_000_000;

export interface YamlFile {
  /** The text without empty documents at its end, such as a final `---`. */
  readonly text: string;
  /** For edits. Its `toString` keeps the spelling of numbers. */
  readonly document: Document;
  /** Null for a text without content. */
  readonly value: unknown;
  lineAt(offset: number): number;
}

export class YamlError extends Error {
  readonly mistakes: readonly { readonly line?: number; readonly message: string }[];

  constructor(mistakes: YamlError['mistakes']) {
    super(mistakes[0]!.message);
    this.mistakes = mistakes;
  }
}

const MAX_MISTAKES = 20;

/** Lets each tag of numbers print a number as it was typed, unless an edit has changed it. */
const withSpelling = (tags: Tags): Tags =>
  tags.map((tag) => {
    if (typeof tag === 'string' || tag.collection || !/:(int|float)$/.test(tag.tag)) return tag;
    const stringify: typeof tag.stringify = (node: Scalar, ...rest) =>
      node.source !== undefined && Object.is(parse(node.source), node.value)
        ? node.source
        : tag.stringify!(node, ...rest);
    return { ...tag, stringify };
  });

const isEmpty = ({ contents }: Document) =>
  contents === null || (isScalar(contents) && contents.source === '' && contents.value === null);

/** Merge keys (`<<`) work. `plainValueOf` explains `keepsSpelling`. Throws `YamlError`. */
export function readYaml(text: string, { keepsSpelling = true } = {}): YamlFile {
  if (text.length > MAX_YAML_CHARACTERS)
    throw new YamlError([{ message: `The file is larger than ${MAX_YAML_CHARACTERS} bytes.` }]);
  const lineCounter = new LineCounter();
  const lineAt = (offset: number) => lineCounter.linePos(offset).line;
  const options = { merge: true, uniqueKeys: false, prettyErrors: false, customTags: withSpelling };
  const all: Document.Parsed[] = parseAllDocuments(text, { ...options, lineCounter });
  const errors = all.flatMap((each) => each.errors).slice(0, MAX_MISTAKES);
  if (errors.length > 0)
    throw new YamlError(errors.map(({ pos, message }) => ({ line: lineAt(pos[0]), message: `${message}.` })));
  const [document = parseDocument('', options), second] = all.filter((each) => !isEmpty(each));
  if (second !== undefined) {
    const message =
      'A second document begins here. Remove the line `---`, or give each document its own file.';
    throw new YamlError([{ line: lineAt(second.range[0]), message }]);
  }
  const emptyEnd = all[all.indexOf(document) + 1];
  try {
    const value = plainValueOf(document.contents, keepsSpelling);
    return { text: text.slice(0, emptyEnd?.range[0]), document, value, lineAt };
  } catch (error) {
    if (!(error instanceof YamlMistake)) throw error;
    throw new YamlError([{ line: lineAt(error.offset), message: error.message }]);
  }
}
