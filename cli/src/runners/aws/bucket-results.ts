/** Saves the results that would be lost with a deployment's bucket. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { bundleFiles, RunRecord } from '@skep/contract';
import { jsonOf } from '@skep/contract/unknown-values';
import type { TargetDeployment } from './deployment.ts';

/**
 * Downloads each study that has a run which is nowhere in the folder `out`, and returns the studies' new
 * folders. Rejects with `CliError`, or with the system's error if the disk fails.
 */
export async function saveResults(
  { account, stack }: TargetDeployment,
  Bucket: string,
  out: string,
): Promise<string[]> {
  const { GetObjectCommand, NoSuchBucket, paginateListObjectsV2, S3Client } = await import(
    '@aws-sdk/client-s3'
  );
  const { PREFIX, s3Archive } = await import('@skep/server/s3-archive');
  const client = new S3Client(account.settings);
  const target = join(out, stack);
  const local = recordsIn(out, target);
  return account.ask(async (abortSignal) => {
    const listing = paginateListObjectsV2(
      { client },
      { Bucket, Prefix: `${PREFIX}results/` },
      { abortSignal },
    );
    const pages = await Array.fromAsync(listing).catch((error) => {
      // An earlier attempt to destroy the stack may have deleted the bucket.
      if (error instanceof NoSuchBucket) return [];
      throw error;
    });
    const saved = new Set<string>();
    for (const { Key = '' } of pages.flatMap(({ Contents = [] }) => Contents)) {
      const folder = /^results\/[\w-]+(?=\/)/.exec(Key.slice(PREFIX.length))?.[0];
      if (folder === undefined || saved.has(folder) || !Key.endsWith(`/${bundleFiles.run}`)) continue;
      const { Body } = await client.send(new GetObjectCommand({ Bucket, Key }), { abortSignal });
      const record = recordOf(await Body!.transformToString());
      if (record !== undefined && local.some((each) => isDeepStrictEqual(each, record))) continue;
      await s3Archive(Bucket, target, account.settings).restore(folder);
      saved.add(folder);
    }
    return [...saved].map((folder) => join(target, folder));
  });
}

/** The records of the complete bundles. Leaves out `target`, where an earlier download may have stopped halfway. */
function recordsIn(out: string, target: string) {
  return globSync(`**/${bundleFiles.run}`, { cwd: out })
    .map((path) => join(out, path))
    .filter((path) => !path.startsWith(target + sep))
    .filter((path) => Object.values(bundleFiles).every((file) => existsSync(join(dirname(path), file))))
    .map((path) => recordOf(readFileSync(path, 'utf8')));
}

/** Leaves out `file`, because only the local copy of a single run knows the scenario's path. */
function recordOf(text: string) {
  const record = RunRecord.safeParse(jsonOf(text)).data;
  return record && { ...record, file: undefined };
}
