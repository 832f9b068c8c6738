/**
 * Reads and adds revisions of the Helm release. The way back is an upgrade to the stored chart of an earlier revision. `helm rollback`
 * would apply the old manifest, whose claim lacks the storage class that Kubernetes has since filled in and that cannot change.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import type { KubernetesTarget } from '../../api/runner-choice.ts';
import { list } from './pod-status.ts';
import { call, RELEASE } from './target.ts';

/** Helm keeps the content of files in base64. */
interface StoredChart {
  readonly metadata: { readonly appVersion: string };
  readonly values: object;
  readonly schema: string;
  readonly templates: readonly { readonly name: string; readonly data: string }[];
}

export interface Release {
  /** A folder, or the chart of an earlier revision. */
  readonly chart: string | StoredChart;
  /** The user's values, without the chart's defaults. */
  readonly config: {
    readonly image?: string | undefined;
    readonly previousRevision?: number | undefined;
    readonly scheduleTimeoutSeconds?: number;
    readonly nodeSelector?: Record<string, string>;
  };
}

export interface Revision extends Release {
  /** The number of the revision. */
  readonly version: number;
  readonly chart: StoredChart;
  readonly info: { readonly status: string };
}

const OWN_SECRETS = `--selector=owner=helm,name=${RELEASE}`;

/** The oldest comes first. No command of Helm prints a revision's chart, so this reads Helm's secrets. */
export async function listRevisions(target: KubernetesTarget, signal: AbortSignal): Promise<Revision[]> {
  const secrets = await list(target, ['secrets', OWN_SECRETS], signal);
  return secrets
    .map(({ data }) => gunzipSync(Buffer.from(atob(data!.release!), 'base64')))
    .map((json): Revision => ({ config: {}, ...JSON.parse(json.toString()) }))
    .sort((a, b) => a.version - b.version);
}

/** Resolves when Kubernetes has the new objects. The old pod may still run then. */
export async function addRevision(
  target: KubernetesTarget,
  { chart, config }: Release,
  signal: AbortSignal,
): Promise<void> {
  // A killed Helm leaves a pending revision, which blocks all later ones.
  const pending = `${OWN_SECRETS},status in (pending-upgrade,pending-rollback)`;
  await call(target, 'kubectl', ['delete', 'secrets', pending], { signal });
  const folder = typeof chart === 'string' ? chart : unpack(chart);
  try {
    const command = ['upgrade', RELEASE, folder, '--reset-values', '--values=-'];
    await call(target, 'helm', command, { signal, input: config });
  } finally {
    if (folder !== chart) rmSync(folder, { recursive: true });
  }
}

function unpack({ metadata, values, schema, templates }: StoredChart): string {
  const folder = mkdtempSync(join(tmpdir(), 'skep-chart-'));
  writeFileSync(join(folder, 'Chart.yaml'), JSON.stringify(metadata));
  writeFileSync(join(folder, 'values.yaml'), JSON.stringify(values));
  for (const { name, data } of [...templates, { name: 'values.schema.json', data: schema }]) {
    // A name from the cluster must not lead out of the folder.
    const path = join(folder, join('/', name));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, data, 'base64');
  }
  return folder;
}
