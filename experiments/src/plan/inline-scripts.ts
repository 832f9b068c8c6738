/** Copies script files into a scenario, so that bundles, shards and the REST API need only its text. */
import { scriptLanguage } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { type Document, isPair, visit, type YAMLMap } from 'yaml';
import { type Mistake, ScenarioError, ScenarioSource } from './scenario-source.ts';

/**
 * Adds `source` to each script that has only `file`. Every field outside the scripts keeps its line, so
 * mistakes still point into the user's file. Rejects with `ScenarioError` if `read` rejects.
 */
export async function inlineScripts(text: string, read: (file: string) => Promise<string>): Promise<string> {
  const { document } = new ScenarioSource(text);
  const mistakes: Mistake[] = [];
  let inlined = text;
  // Go backwards, so that an edit does not move the scripts that are still to do.
  for (const script of scriptsWithoutSource(document).reverse()) {
    const [start, end] = script.range!;
    const file = String(script.get('file'));
    const written = text.slice(start, end);
    try {
      const source = await read(file);
      const replacement = script.flow
        ? `{ source: ${JSON.stringify(source)},${written.slice(1)}`
        : JSON.stringify({ ...script.toJS(document), source }) + written.replace(/[^\n]/g, '');
      inlined = inlined.slice(0, start) + replacement + inlined.slice(end);
    } catch (error) {
      const message = `Cannot read ${file} (${messageOf(error)}). The path is relative to the scenario.`;
      mistakes.unshift({ line: text.slice(0, start).split('\n').length, field: 'script.file', message });
    }
  }
  if (mistakes.length > 0) throw new ScenarioError(mistakes);
  return inlined;
}

/** Searches the whole document, because `vary` can also set a script, with a key like `timeline.0.script`. */
function scriptsWithoutSource(document: Document): YAMLMap[] {
  const found: YAMLMap[] = [];
  visit(document, {
    Map(_, map, parents) {
      if (!/(^|\.)script$/.test(String(parents.findLast(isPair)?.key))) return undefined;
      if (!map.has('source') && scriptLanguage(String(map.get('file')))) found.push(map);
      return map.has('file') ? visit.SKIP : undefined;
    },
  });
  return found;
}
