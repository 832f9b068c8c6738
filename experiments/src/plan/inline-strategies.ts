/** Copies strategy files into a scenario, so that bundles, shards and the REST API need only its text. */
import { StrategyFile } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { yamlOptions } from '@skep/contract/yaml-options';
import { Document, isMap, isPair, parseDocument, stringify, visit } from 'yaml';
import { type Mistake, ScenarioError } from './scenario-source.ts';

/**
 * Adds the text of each strategy to `sources`, unless it is there. `vary` holds parameters from outside the file.
 * The new text goes to the end, so mistakes still point into the user's file. Rejects with `ScenarioError` if
 * `read` rejects.
 */
export async function inlineStrategies(
  text: string,
  read: (file: string) => Promise<string>,
  vary: object = {},
): Promise<string> {
  const document = parseDocument(text, yamlOptions);
  // The caller reports syntax errors.
  if (document.errors.length > 0 || !isMap(document.contents)) return text;
  const sources: Record<string, string> = {};
  const mistakes: Mistake[] = [];
  for (const [file, offset] of new Map([...filesIn(new Document(vary)), ...filesIn(document)])) {
    if (document.hasIn(['sources', file])) continue;
    try {
      sources[file] = await read(file);
    } catch (error) {
      const message = `Cannot read ${file} (${messageOf(error)}). The path is relative to this file.`;
      const line = offset === undefined ? undefined : text.slice(0, offset).split('\n').length;
      mistakes.push({ line, field: 'strategy', message });
    }
  }
  if (mistakes.length > 0) throw new ScenarioError(mistakes);
  if (Object.keys(sources).length === 0) return text;
  const appended = `${text}\n${stringify({ sources }, { lineWidth: 0 })}`;
  if (parseDocument(appended, yamlOptions).errors.length === 0) return appended;
  // The file is JSON, or already has some sources.
  for (const [file, source] of Object.entries(sources)) document.setIn(['sources', file], source);
  return document.toString();
}

/** Searches the whole document, because `vary` can also set a strategy. Gives each file with its place. */
function filesIn(document: Document): [file: string, offset: number | undefined][] {
  const found: ReturnType<typeof filesIn> = [];
  visit(document, {
    Scalar(_, { value, range }, parents) {
      const file = StrategyFile.safeParse(value).data;
      if (file && /(^|\.)strategy$/.test(String(parents.findLast(isPair)?.key)))
        found.push([file, range?.[0]]);
    },
  });
  return found;
}
