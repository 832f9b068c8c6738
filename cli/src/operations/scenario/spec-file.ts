import { dirname, resolve } from 'node:path';
import {
  ClusterFile,
  ClusterSpec,
  EMPTY_CLUSTER_FILE,
  fileField,
  scenarioIssues,
  scriptLimits,
  usesDirectory,
} from '@skep/contract';
import { fieldName, MAX_SCENARIO_BYTES, ScenarioError, ScenarioSource } from '@skep/experiments';
import type { Host } from '@skep/host';
import type { ZodSafeParseResult } from 'zod';
import type { Context } from '../../basics/context.ts';
import { readInputFile } from '../../basics/input-file.ts';
import { printable } from '../../basics/terminal/format.ts';
import { decode, planFile, reportingMistakes } from './scenario-file.ts';

export const DEFAULT_CLUSTER_NAME = 'skep';

/**
 * Reads a cluster file, or uses the defaults without a path, and applies the defined `overrides`. With a `runner`,
 * the file may be a scenario. `givenName` is the name in the file, without the default.
 * Rejects with `CliError` (`bad-spec`), or `HostError` if the file is unreadable.
 */
export function readSpec(
  context: Context,
  path: string | undefined,
  overrides: Partial<ClusterSpec> = {},
  runner?: string,
): Promise<{ spec: ClusterSpec; setup: string | undefined; givenName?: string | undefined }> {
  const { host, output } = context;
  const given = Object.fromEntries(Object.entries(overrides).filter(([, value]) => value !== undefined));
  return reportingMistakes(context, path ?? 'Invalid option', 'bad-spec', async () => {
    const text = path ? decode(await readInputFile(host, path, MAX_SCENARIO_BYTES)) : '';
    const source = new ScenarioSource(text);
    const checked = <T>({ data, error }: ZodSafeParseResult<T>): T => {
      if (error === undefined) return data;
      const mistakes = scenarioIssues(error).map(({ path, message }) => {
        return { line: path[0]! in given ? undefined : source.lineOf(path), field: fieldName(path), message };
      });
      throw new ScenarioError(mistakes);
    };
    const { value } = source;
    if (path && source.isEmpty) throw new ScenarioError([{ message: EMPTY_CLUSTER_FILE }]);
    if (typeof value !== 'object' || Array.isArray(value))
      throw new ScenarioError([{ message: 'The file must contain fields, such as "peers: 5".' }]);
    if (runner !== undefined && ['cluster', 'content', 'timeline', 'expect'].some((key) => key in value!)) {
      const { variants } = await planFile(host, path!, { seed: '1', runner });
      const { name, cluster, network, sources, directory, setup } = variants[0]!.plan;
      if (cluster.folder !== undefined)
        throw new ScenarioError([
          { field: 'cluster', message: 'This names a cluster file in another folder. Start that file.' },
        ]);
      const variant = variants.length > 1 ? ` (variant ${printable(variants[0]!.name)})` : '';
      output.note(
        `Using the cluster and the network of this scenario${variant}, but not its content, timeline or expectations.`,
      );
      const fields = { name, ...cluster, network, sources, directory, ...given };
      return { spec: checked(ClusterSpec.safeParse(fields)), setup };
    }
    // The schema of files checks the options that have no unit. The other options are already converted.
    const plain = Object.entries(given).filter(([key]) => fileField(key).name === key);
    const fields = { ...value, ...Object.fromEntries(plain) };
    const { setup, name: givenName, ...rest } = checked(ClusterFile.safeParse(fields));
    const spec = { name: givenName ?? DEFAULT_CLUSTER_NAME, ...rest, ...given };
    return { spec: path === undefined ? spec : await withSources(host, path, spec), setup, givenName };
  });
}

/** Adds the text of each strategy that the spec at `path` names, and the folder for its commands. */
async function withSources(host: Host, path: string, spec: ClusterSpec): Promise<ClusterSpec> {
  for (const { strategy } of Object.values(spec.groups ?? {})) {
    if (strategy === undefined || spec.sources?.[strategy] !== undefined) continue;
    const bytes = await readInputFile(host, resolve(dirname(path), strategy), scriptLimits.sourceBytes);
    spec.sources = { ...spec.sources, [strategy]: new TextDecoder().decode(bytes) };
  }
  if (usesDirectory(spec)) spec.directory = resolve(dirname(path), spec.directory ?? '');
  return spec;
}
