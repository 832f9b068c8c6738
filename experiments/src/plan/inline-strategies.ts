/** Copies strategy files into a scenario, so that bundles, shards and the REST API need only its text. */
import { StrategyFile } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { readYaml } from '@skep/contract/yaml/read-yaml';
import { Document, isMap, isPair, stringify, visit } from 'yaml';
import { type Mistake, ScenarioError, ScenarioSource } from './scenario-source.ts';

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
  const { document } = new ScenarioSource(text);
  if (!isMap(document.contents)) return text;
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
  const { flow, range } = document.contents;
  const isAppendable =
    !flow &&
    !document.has('sources') &&
    !document.directives?.docEnd &&
    /(^|\n)$/.test(text.slice(0, range![0]));
  if (isAppendable) return `${text}\n${stringify({ sources }, { lineWidth: 0 })}`;
  // This moves lines. The file is JSON or indented, or already has some sources.
  const edited = readYaml(text).document;
  for (const [file, source] of Object.entries(sources)) edited.setIn(['sources', file], source);
  return edited.toString();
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
