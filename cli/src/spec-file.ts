import { dirname, resolve } from 'node:path';
import { ClusterSpec, hasGroupWith, scriptLimits, withProgramDefaults } from '@skep/contract';
import { yamlOptions } from '@skep/contract/yaml-options';
import type { Host } from '@skep/p2p-core/host';
import * as yaml from 'yaml';
import { exitCodes } from './exit-codes.ts';
import { CliError } from './failure.ts';
import { readInputFile } from './input-file.ts';

export const DEFAULT_CLUSTER_NAME = 'skep';
const MAX_SPEC_BYTES = 1_000_000;

/**
 * Reads a YAML cluster spec, or uses the defaults without a path, and applies the defined `overrides`.
 * Rejects with `CliError` (`bad-spec`) if the spec is invalid, or `HostError` if the file is unreadable.
 */
export async function readSpec(
  host: Host,
  path: string | undefined,
  overrides: Partial<ClusterSpec>,
): Promise<ClusterSpec> {
  const fromFile = path === undefined ? {} : parseSpec(path, await readInputFile(host, path, MAX_SPEC_BYTES));
  const given = Object.entries(overrides).filter(([, value]) => value !== undefined);
  const spec = ClusterSpec.safeParse({
    name: DEFAULT_CLUSTER_NAME,
    ...(withProgramDefaults(fromFile) as object),
    ...Object.fromEntries(given),
  });
  if (spec.success) return path === undefined ? spec.data : withSources(host, path, spec.data);
  const [issue] = spec.error.issues;
  const place = issue?.path.join('.');
  throw new CliError(
    'bad-spec',
    exitCodes.usage,
    `Invalid cluster spec${place ? ` at ${place}` : ''}: ${issue?.message ?? 'unknown'}.`,
  );
}

/** Adds the text of each strategy that the spec at `path` names, and the folder for its commands. */
async function withSources(host: Host, path: string, spec: ClusterSpec): Promise<ClusterSpec> {
  for (const { strategy } of Object.values(spec.groups ?? {})) {
    if (strategy === undefined || spec.sources?.[strategy] !== undefined) continue;
    const bytes = await readInputFile(host, resolve(dirname(path), strategy), scriptLimits.sourceBytes);
    spec.sources = { ...spec.sources, [strategy]: new TextDecoder().decode(bytes) };
  }
  if (hasGroupWith(spec, 'command')) spec.directory = resolve(dirname(path), spec.directory ?? '');
  return spec;
}

function parseSpec(path: string, bytes: Uint8Array): object {
  let value: unknown;
  try {
    value = yaml.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes), yamlOptions);
  } catch (error) {
    const [reason] = String(error instanceof Error ? error.message : error).split('\n');
    throw new CliError('bad-spec', exitCodes.usage, `${path} is not valid YAML: ${reason}`);
  }
  if (value === null || value === undefined) return {};
  if (typeof value === 'object' && !Array.isArray(value)) return value;
  throw new CliError(
    'bad-spec',
    exitCodes.usage,
    `${path} must contain the fields of a cluster spec, such as "peers: 5".`,
  );
}
