/** Keeps studies and uploaded files in the deployment's bucket, so that they outlive the control API's instance. */
import { createReadStream, existsSync } from 'node:fs';
import { mkdir, readFile, rename, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import {
  type CompletedPart,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  paginateListObjectsV2,
  S3Client,
  type S3ClientConfig,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import type { UploadArchive } from '@skep/control-api/seedbox';
import type { Archive } from '@skep/experiments/study';
import { forEachLimit } from '@skep/host/timing';

/** Both prefixes must match the permissions in infra/lib/control-state.ts. */
export const PREFIX = 'studies/';
const UPLOADS_PREFIX = 'uploads/';
/** The SDK retries a request only if it has the whole body in memory. S3 allows 10,000 parts, which is 160 GB. */
const PART_BYTES = 16_000_000;
const PARALLEL_PARTS = 3;

interface S3Object {
  readonly Bucket: string;
  readonly Key: string;
}

const connect = (settings: S3ClientConfig = {}) =>
  new S3Client({ ...settings, requestHandler: { connectionTimeout: 10_000, socketTimeout: 60_000 } });

/** The bucket's lifecycle rule deletes the parts of a failed upload. */
async function upload(client: S3Client, object: S3Object, path: string): Promise<void> {
  const { size } = await stat(path);
  if (size <= PART_BYTES) {
    await client.send(new PutObjectCommand({ ...object, Body: await readFile(path) }));
    return;
  }
  const checked = { ...object, ChecksumAlgorithm: 'CRC32' } as const;
  const { UploadId } = await client.send(new CreateMultipartUploadCommand(checked));
  const indexes = Array.from({ length: Math.ceil(size / PART_BYTES) }, (_, index) => index);
  const Parts: CompletedPart[] = [];
  await forEachLimit(indexes, PARALLEL_PARTS, async (index) => {
    const start = index * PART_BYTES;
    const Body = await buffer(createReadStream(path, { start, end: start + PART_BYTES - 1 }));
    const PartNumber = index + 1;
    const { ETag, ChecksumCRC32 } = await client.send(
      new UploadPartCommand({ ...checked, UploadId, PartNumber, Body }),
    );
    Parts[index] = { PartNumber, ETag, ChecksumCRC32 };
  });
  await client.send(new CompleteMultipartUploadCommand({ ...object, UploadId, MultipartUpload: { Parts } }));
}

async function download(client: S3Client, object: S3Object, path: string): Promise<void> {
  const draft = join(dirname(path), `.${basename(object.Key)}.partial-s3`);
  await mkdir(dirname(path), { recursive: true });
  const { Body } = await client.send(new GetObjectCommand(object));
  await writeFile(draft, Body as Readable, { flush: true });
  await rename(draft, path);
}

export function s3Uploads(Bucket: string): UploadArchive {
  const client = connect();
  const objectOf = (infoHash: string) => ({ Bucket, Key: UPLOADS_PREFIX + infoHash });
  return {
    save: (infoHash, path) => upload(client, objectOf(infoHash), path),
    async restore(infoHash, path) {
      const object = objectOf(infoHash);
      // The role cannot list the whole bucket, so S3 may answer a read of a missing object with "Access Denied".
      const { KeyCount } = await client.send(new ListObjectsV2Command({ Bucket, Prefix: object.Key }));
      if (KeyCount !== 0) await download(client, object, path);
    },
    async remove(infoHash) {
      await client.send(new DeleteObjectCommand(objectOf(infoHash)));
    },
  };
}

/** Mirrors `directory` in the bucket. The methods reject with the errors of the SDK or the file system. */
export function s3Archive(Bucket: string, directory: string, settings?: S3ClientConfig): Archive {
  const client = connect(settings);
  return {
    upload: (file) => upload(client, { Bucket, Key: PREFIX + file }, join(directory, file)),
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
          if (isOwnFile && !existsSync(path)) await download(client, { Bucket, Key }, path);
        }
      }
    },
  };
}
