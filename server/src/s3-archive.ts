/** Keeps studies in the deployment's bucket, so that they outlive the control API's instance. */
import { createReadStream, existsSync } from 'node:fs';
import { mkdir, readFile, rename, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { Readable } from 'node:stream';
import {
  DeleteObjectCommand,
  GetObjectCommand,
  PutObjectCommand,
  paginateListObjectsV2,
  S3Client,
  type S3ClientConfig,
} from '@aws-sdk/client-s3';
import type { Archive } from '@skep/experiments/study';

/** Must match the permissions in infra/lib/control-state.ts. */
export const PREFIX = 'studies/';
/** The SDK retries an upload only if it has the whole body in memory. */
const MAX_BUFFERED_BYTES = 16_000_000;

/** Mirrors `directory` in the bucket. The methods reject with the errors of the SDK or the file system. */
export function s3Archive(Bucket: string, directory: string, settings: S3ClientConfig = {}): Archive {
  const client = new S3Client({
    ...settings,
    requestHandler: { connectionTimeout: 10_000, socketTimeout: 60_000 },
  });

  async function download(Key: string, path: string): Promise<void> {
    const draft = join(dirname(path), `.${basename(path)}.partial-s3`);
    await mkdir(dirname(path), { recursive: true });
    const { Body } = await client.send(new GetObjectCommand({ Bucket, Key }));
    await writeFile(draft, Body as Readable, { flush: true });
    await rename(draft, path);
  }

  return {
    async upload(file) {
      const path = join(directory, file);
      const { size } = await stat(path);
      const Body = size > MAX_BUFFERED_BYTES ? createReadStream(path) : await readFile(path);
      await client.send(new PutObjectCommand({ Bucket, Key: PREFIX + file, Body, ContentLength: size }));
    },
    async remove(prefix) {
      for await (const { Contents = [] } of paginateListObjectsV2(
        { client },
        { Bucket, Prefix: PREFIX + prefix },
      )) {
        await Promise.all(Contents.map(({ Key }) => client.send(new DeleteObjectCommand({ Bucket, Key }))));
      }
    },
    async restore(folder) {
      for await (const page of paginateListObjectsV2({ client }, { Bucket, Prefix: `${PREFIX}${folder}/` })) {
        for (const { Key = '' } of page.Contents ?? []) {
          const path = join(directory, Key.slice(PREFIX.length));
          const isOwnFile = path.startsWith(join(directory, folder, '/')) && !Key.endsWith('/');
          if (isOwnFile && !existsSync(path)) await download(Key, path);
        }
      }
    },
  };
}
