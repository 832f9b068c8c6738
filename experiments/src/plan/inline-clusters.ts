/** Copies the files that `cluster` and `update` name into a scenario, so that bundles, shards and the REST API need only its text. */
import { ClusterFile, EMPTY_CLUSTER_FILE, scenarioIssues } from '@skep/contract';
import { defined, messageOf } from '@skep/contract/unknown-values';
import { isMap, isNode } from 'yaml';
import { type Fields, isFields, patchBetween, withPatch } from './merge-patch.ts';
import { describeMistake, fieldName, ScenarioError, ScenarioSource } from './scenario-source.ts';
import { shellCommand } from './shell-command.ts';

/** One version of the cluster. */
interface Version {
  /** The fields of a scenario's `cluster`. */
  readonly cluster: Fields;
  /** The file's `setup`, as a command that starts in the folder of the scenario. */
  readonly setup?: string | undefined;
  readonly network?: unknown;
}

/**
 * Replaces `cluster` by the fields of its file, and `update` by the difference between the two files. The other fields keep their lines, so
 * mistakes still point into the user's file. Rejects with `ScenarioError`.
 */
export async function inlineClusters(
  given: string,
  read: (file: string) => Promise<string>,
): Promise<string> {
  const source = new ScenarioSource(given);
  const { text } = source;
  const { cluster, update, setup, network } = Object(source.value);
  const { file, ...overrides } = typeof cluster === 'string' ? { file: cluster } : Object(cluster);
  if (file === undefined && typeof update !== 'string') return text;
  const refuse = (field: string, message: string) =>
    new ScenarioError([{ line: source.lineOf([field]), field, message }]);
  const load = (field: string, path: unknown) =>
    readClusterFile(String(path), read).catch((error) => {
      if (error instanceof ScenarioError)
        throw refuse(field, error.mistakes.map((each) => describeMistake(String(path), each)).join(' '));
      throw refuse(field, `Cannot read ${path} (${messageOf(error)}). The path is relative to the scenario.`);
    });
  const files = {
    cluster: file && (await load('cluster', file)),
    update: typeof update === 'string' && (await load('update', update)),
  };
  const versions: Version[] = Object.values(files).filter(Boolean);
  // Only the fields beside `file` are overrides. Without it, they are the old version.
  const common: Fields = file === undefined ? {} : overrides;
  const exposed = versions.flatMap((version) => ownSecrets(version, common))[0];
  if (exposed !== undefined) throw refuse('cluster', describeSecrets(exposed, file ?? 'FILE'));
  if (
    files.cluster &&
    files.update &&
    network === undefined &&
    JSON.stringify(files.cluster.network) !== JSON.stringify(files.update.network)
  )
    throw refuse('update', 'A deployment would refuse this update, because it changes `network`.');

  const overridden = (version: Version) =>
    withPatch(version.cluster, overridesFor(version, versions, common));
  const old = files.cluster ? overridden(files.cluster) : cluster;
  const setups = new Set([...versions.map((version) => version.setup), setup].filter(Boolean));
  return withFields(text, {
    cluster: files.cluster && old,
    update: files.update && patchBetween(old, overridden(files.update)),
    setup: versions.some((version) => version.setup) && inSequence([...setups]),
    network: network === undefined && versions[0]!.network,
  });
}

/** Each gets a subshell, so that its `cd` does not affect the next one. */
const inSequence = (commands: readonly string[]) =>
  commands.length === 1 ? commands[0] : commands.map((command) => `(\n${command}\n)`).join(' && ');

/** Rejects with `ScenarioError` if the file has mistakes. */
async function readClusterFile(path: string, read: (file: string) => Promise<string>): Promise<Version> {
  if (path.startsWith('/')) throw new Error('it is absolute');
  const source = new ScenarioSource(await read(path));
  if (source.isEmpty) throw new ScenarioError([{ message: EMPTY_CLUSTER_FILE }]);
  const { error } = ClusterFile.safeParse(source.value);
  if (error !== undefined)
    throw new ScenarioError(
      scenarioIssues(error).map(({ path, message }) => ({
        line: source.lineOf(path),
        field: fieldName(path),
        message,
      })),
    );
  // A run chooses the name and the seed, and decides when its programs start.
  const {
    name: _name,
    seed: _seed,
    restart: _restart,
    start: _start,
    setup,
    network,
    ...fields
  } = source.value as Fields;
  const folder =
    path
      .split('/')
      .slice(0, -1)
      .filter((part) => part !== '.')
      .join('/') || undefined;
  const inFolder = folder === undefined ? '' : `${shellCommand(['cd', `./${folder}`])}\n`;
  return {
    cluster: defined({ ...fields, folder }),
    network,
    setup: setup ? inFolder + String(setup).trim() : undefined,
  };
}

const groupsOf = ({ groups }: Fields): Record<string, Fields | null> => Object(groups);

/** The overrides of a group that only the other version has must not create it in this one. */
function overridesFor(version: Version, all: readonly Version[], overrides: Fields): Fields {
  if (!isFields(overrides.groups)) return overrides;
  const has = ({ cluster }: Version, name: string) => Object.hasOwn(groupsOf(cluster), name);
  const groups = Object.entries(overrides.groups).filter(
    ([name]) => has(version, name) || !all.some((each) => has(each, name)),
  );
  return { ...overrides, groups: Object.fromEntries(groups) };
}

/** The secrets of a cluster file that the scenario does not override. */
function ownSecrets({ cluster }: Version, overrides: Fields): { group: string; name: string }[] {
  const kept = withPatch({ groups: groupsOf(cluster) }, overrides) as Fields;
  return Object.entries(groupsOf(kept)).flatMap(([group, fields]) =>
    Object.keys(Object(fields!.secrets))
      .filter((name) => !Object.hasOwn(Object(groupsOf(overrides)[group]?.secrets), name))
      .map((name) => ({ group, name })),
  );
}

function describeSecrets({ group, name }: { group: string; name: string }, file: string): string {
  const override = `{ file: ${file}, groups: { ${group}: { secrets: { ${name}: TEST_SOURCE } } } }`;
  return `The group ${group} would get the secret ${name} of the deployed cluster. Give the run its own: \`cluster: ${override}\`.`;
}

/** Sets these top-level fields, each in one line. It skips those that are false or undefined. */
function withFields(text: string, fields: Fields): string {
  let result = text;
  for (const [name, value] of Object.entries(fields).filter(([, each]) => each)) {
    const { contents } = new ScenarioSource(result).document;
    if (!isMap(contents)) return text;
    const pair = contents.items.find(({ key }) => String(key) === name);
    const json = JSON.stringify(value);
    const [start, end] = (isNode(pair?.value) && pair.value.range) || [];
    if (start !== undefined) {
      const lineBreaks = result.slice(start, end).replace(/[^\n]/g, '');
      result = result.slice(0, start) + json + lineBreaks + result.slice(end);
    } else if (contents.flow) {
      const inside = contents.range![0] + 1;
      result = `${result.slice(0, inside)}"${name}": ${json}, ${result.slice(inside)}`;
    } else result = `${result.trimEnd()}\n${name}: ${json}\n`;
  }
  return result;
}
