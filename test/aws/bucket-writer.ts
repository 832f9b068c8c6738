/**
 * The program of group-roles.test.ts. It writes to the bucket in its argument once. Without an argument, it keeps writing to
 * `BUCKET` with one client, so the SDK itself must renew its credentials.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { PutObjectCommand, S3Client } from '@aws-sdk/client-s3';

const client = new S3Client({ forcePathStyle: true });
const write = (Bucket: string | undefined, Key: string) =>
  client.send(new PutObjectCommand({ Bucket, Key, Body: 'backup' }));

async function main([bucket]: string[]): Promise<void> {
  if (bucket !== undefined) {
    await write(bucket, 'once');
    return;
  }
  for (;;) {
    await write(process.env.BUCKET, `${process.env.SKEP_INCARNATION}/${Date.now()}`);
    await sleep(1_000);
  }
}

main(process.argv.slice(2)).catch((error: Error) => {
  console.error(error.name);
  process.exit(1);
});
