/** One cluster of Redis gets new code, a new `ready` and a second group, which then leaves. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { formatMachineId, type NodeView } from '@skep/contract';
import type { Finished } from 'skep/testing';
import { expect, onTestFinished } from 'vitest';

export interface SpecRunner {
  /** Runs `skep up` or `skep aws deploy` with these arguments. */
  deploy(...args: string[]): Promise<Finished>;
  /** Runs another command that reaches the cluster. */
  skep(...args: string[]): Promise<Finished>;
  /** How the code reaches the nodes. */
  readonly code: 'files' | 'build';
  /** An image that has Redis. Without one, the nodes use that of this computer. */
  readonly image?: string;
  /** Whether a new image keeps the machines. */
  readonly pullsImages?: boolean;
}

/**
 * Each start appends the version to a key, and publishes that key as a tag. Redis saves it only at its shutdown. The first version
 * needs longer for that than the default grace period.
 */
const scriptOf = (version: number) => `(
  until redis-cli -e append history v${version} >/dev/null 2>&1; do sleep 0.2; done
  echo '{"tags": {"history": "'$(redis-cli get history)'"}}'
  echo started v${version}
) &
exec redis-server --dir "$SKEP_DATA" --rdb-key-save-delay ${version === 1 ? 12_000_000 : 0}
`;

/** Returns a function that deploys the last spec with other fields for the group `db`, and gives the output and the exit code. */
export async function expectToFollowItsSpec({ deploy, skep, code, image, pullsImages }: SpecRunner) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-changed-spec-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, 'code'));
  const source = code === 'build' ? { build: 'code' } : { files: ['code'], image };
  const groupOf = (version: number) => ({
    ...source,
    ...(version > 1 && { stopGracePeriod: '40s' }),
    command: 'exec sh code/serve.sh',
    ready: { log: `started v${version}` },
    minReady: '1s',
  });
  async function apply(version: number, groups: object, ...options: string[]) {
    writeFileSync(join(folder, 'code/serve.sh'), scriptOf(version));
    writeFileSync(
      join(folder, 'code/Dockerfile'),
      `FROM ${image}\nWORKDIR /app\nCOPY serve.sh code/\nSTOPSIGNAL SIGINT\n`,
    );
    const spec = { name: 'lab', groups: { db: { ...groupOf(version), count: 2 }, ...groups } };
    writeFileSync(join(folder, 'lab.yaml'), JSON.stringify(spec));
    const { code, stdout, stderr } = await deploy(join(folder, 'lab.yaml'), ...options);
    return `${stdout}${stderr}exit ${code}`;
  }
  async function histories() {
    const nodes: NodeView[] = JSON.parse((await skep('nodes', '--json')).stdout);
    return nodes.map((node) => `${formatMachineId(node)} ${node.tags?.history}`);
  }

  expect(await apply(1, {}, '--yes')).toMatch(/exit 0$/);
  expect(await histories()).toEqual(['db-1@1 v1', 'db-2@1 v1']);

  const action = code === 'build' && !pullsImages ? 'replace' : 'restart';
  const plan = new RegExp(`add +cache-1\\n +${action} +db-1, db-2 \\(changed: [^)]*ready.*exit 0$`, 's');
  expect(await apply(2, { cache: groupOf(2) }, '--yes')).toMatch(plan);
  const updated = ['db-1', 'db-2'].map((slot) => `${slot}@${action === 'replace' ? 2 : 1} v1v2`);
  expect(await histories()).toEqual([...updated, 'cache-1@1 v2']);
  const shutdown = new RegExp(`Received ${code === 'build' ? 'SIGINT' : 'SIGTERM'}.*DB saved on disk`, 's');
  expect((await skep('logs', 'db-1', '--generation', '1')).stdout).toMatch(shutdown);

  expect(await apply(2, {})).toMatch(/remove +cache-1.*Use --yes.*exit 2$/s);
  expect(await histories()).toHaveLength(3);
  expect(await apply(2, {}, '--yes')).toMatch(/exit 0$/);
  expect(await histories()).toEqual(updated);
  return (fields: object) => apply(2, { db: { ...groupOf(2), count: 2, ...fields } }, '--yes');
}
