/** Splits names and queries into words. Case, accents and apostrophes do not matter. */
import { IndexError } from './errors.ts';
import type { IndexRow } from './row.ts';

const MAX_QUERY_WORDS = 8;
const MAX_QUERY_LENGTH = 256;
/** A pasted file name counts as one word, but has many terms. A search uses only this many. */
const MAX_TERMS = 16;
/** The parts of all terms together. A search may have to follow each part through the whole index. */
const MAX_PARTS = 16;
/** Splits at apostrophes, in camel case, and between Chinese characters, which have no spaces. */
const partBoundary =
  /'|(?<=[\p{Ll}\d])(?=\p{Lu})|(?<=\p{Lu})(?=\p{Lu}\p{Ll})|(?=\p{sc=Han})|(?<=\p{sc=Han})/u;

function termsOf(text: string): string[] {
  const withoutAccents = text.normalize('NFKD').replace(/[\u0300-\u036f]/g, '');
  const withOneApostrophe = withoutAccents.replace(/[’‘ʼ`]/g, "'");
  return withOneApostrophe.match(/[\p{L}\p{N}\p{M}]+(?:'[\p{L}\p{N}\p{M}]+)*/gu) ?? [];
}

/** Removes case and apostrophes. Lower case alone would keep `ß` apart from `SS`, and the Greek final `ς` from `σ`. */
function fold(text: string): string {
  return text.toLowerCase().toUpperCase().toLowerCase().replaceAll('ς', 'σ').replaceAll("'", '');
}

/** Returns the text to index for a row. `BigBuck.mp4` becomes `bigbuck big buck mp4`, and `Queen's` becomes `queens queen s`. */
export function wordsOf({ name, fileNames }: IndexRow): string {
  const words = new Set<string>();
  for (const term of new Set(termsOf(`${name} ${fileNames.join(' ')}`)))
    for (const word of [term, ...term.split("'"), ...term.split(partBoundary)]) words.add(word);
  return fold([...words].join(' '));
}

/**
 * Turns a query into an FTS5 expression. All words must match, and the last one may be a prefix. Throws
 * IndexError `bad-query` unless the query has 1 to 8 words and at most 256 characters.
 *
 * `completionsOf` may list the indexed words that start with a prefix. The expression then names them instead.
 */
export function parseQuery(query: string, completionsOf?: (prefix: string) => string[] | undefined): string {
  if (query.length > MAX_QUERY_LENGTH || query.trim().split(/\s+/).length > MAX_QUERY_WORDS)
    throw new IndexError(
      'bad-query',
      `The search is too long. Use at most ${MAX_QUERY_WORDS} words and ${MAX_QUERY_LENGTH} characters.`,
    );
  const terms = termsOf(query).slice(0, MAX_TERMS);
  if (terms.length === 0)
    throw new IndexError('bad-query', 'The search has no words. Use letters or digits.');
  const quote = (word: string) => `"${fold(word)}"`;
  const quotePrefix = (word: string) => {
    const completions = completionsOf?.(fold(word));
    return completions ? `(${[word, ...completions].map(quote).join(' OR ')})` : `${quote(word)}*`;
  };
  let partsLeft = MAX_PARTS;
  const expressions = terms.map((term, index) => {
    const quoteLast = index === terms.length - 1 ? quotePrefix : quote;
    const parts = [...new Set(term.split(partBoundary).map(fold))].slice(0, partsLeft);
    if (parts.length <= 1) return quoteLast(term);
    partsLeft -= parts.length;
    const allParts = [...parts.slice(0, -1).map(quote), quoteLast(parts.at(-1)!)].join(' AND ');
    return `(${quoteLast(term)} OR (${allParts}))`;
  });
  return [...new Set(expressions)].join(' AND ');
}
