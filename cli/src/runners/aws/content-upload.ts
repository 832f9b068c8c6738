/** Uploads a file to the deployment's bucket, so that instances can download it. */
import { createReadStream, statSync } from 'node:fs';
import type { AwsAccount } from './account.ts';

export interface UploadedContent {
  /** Presigned URL. Anyone who has it can read the file for one hour. */
  readonly url: string;
  /** Deletes the file from the bucket. Rejects with `CliError`. */
  remove(): Promise<void>;
}

const URL_LIFETIME_SECONDS = 3_600;

/** Rejects with CliError. */
export async function uploadContent(
  account: AwsAccount,
  { bucket, key, path }: { readonly bucket: string; readonly key: string; readonly path: string },
): Promise<UploadedContent> {
  const [{ S3Client, PutObjectCommand, GetObjectCommand, DeleteObjectCommand }, { getSignedUrl }] =
    await Promise.all([import('@aws-sdk/client-s3'), import('@aws-sdk/s3-request-presigner')]);
  const s3 = new S3Client(account.settings);
  const place = { Bucket: bucket, Key: key };
  const ContentLength = statSync(path).size;
  await account.ask((abortSignal) =>
    s3.send(new PutObjectCommand({ ...place, ContentLength, Body: createReadStream(path) }), { abortSignal }),
  );
  const url = await account.ask(() =>
    getSignedUrl(s3, new GetObjectCommand(place), { expiresIn: URL_LIFETIME_SECONDS }),
  );
  return {
    url,
    async remove() {
      await account.ask((abortSignal) => s3.send(new DeleteObjectCommand(place), { abortSignal }));
    },
  };
}
