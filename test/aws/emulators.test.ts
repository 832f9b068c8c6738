import { describe, expect, it } from 'vitest';
import { startMiniStack } from '../../tools/aws-local/account/ministack.ts';
import { startMoto } from './moto.ts';

const dynamoCall = {
  method: 'POST',
  headers: {
    'content-type': 'application/x-amz-json-1.0',
    'x-amz-target': 'DynamoDB_20120810.ListTables',
    authorization:
      'AWS4-HMAC-SHA256 Credential=test/20260101/eu-central-1/dynamodb/aws4_request, SignedHeaders=host, Signature=00',
  },
  body: '{}',
};

describe.each([
  ['MiniStack', startMiniStack],
  ['moto', startMoto],
] as const)('%s', (_, start) => {
  it('runs and stops independently of a second emulator', async () => {
    const [one, other] = await Promise.all([start(), start()]);
    try {
      expect(one.port).not.toBe(other.port);
      const answer = await fetch(one.url, dynamoCall);
      expect(await answer.json()).toEqual({ TableNames: [] });
      await one.stop();
      await one.stop();
      await expect(fetch(one.url)).rejects.toThrow();
      expect((await fetch(other.url, dynamoCall)).status).toBe(200);
    } finally {
      await Promise.all([one.stop(), other.stop()]);
    }
  }, 180_000);
});
