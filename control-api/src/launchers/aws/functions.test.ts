import type { LambdaClient } from '@aws-sdk/client-lambda';
import { expect, it } from 'vitest';
import * as z from 'zod';
import { AwsFunctions } from './functions.ts';

it('reads the answer of a later version, but no invalid one', async () => {
  const call = (answer: object) => {
    const lambda = { send: async () => ({ Payload: Buffer.from(JSON.stringify(answer)) }) };
    const functions = new AwsFunctions({ lambda: lambda as unknown as LambdaClient });
    return functions.call('deploy', {}, z.object({ spec: z.strictObject({ name: z.string() }) }));
  };
  expect(await call({ spec: { name: 'lab', later: true } })).toEqual({ spec: { name: 'lab' } });
  await expect(call({ spec: { later: true } })).rejects.toThrow('deploy returned an invalid response');
});
