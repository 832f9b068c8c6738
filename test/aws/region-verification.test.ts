/** Tests the wait for AWS's verification of an account against the front proxy's EC2, on a fast clock. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { BEING_VERIFIED } from '@skep/contract';
import { createVirtualHost } from '@skep/control-api/testing';
import { AwsAccount } from 'skep/runners/aws/account';
import { waitForVerification, watchVerification } from 'skep/runners/aws/region-verification';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Ec2 } from '../../tools/aws-local/account/front/ec2.ts';
import { Instances } from '../../tools/aws-local/account/front/instances.ts';

async function newRegion(isPending: boolean) {
  // Dry runs need neither records nor guests.
  const instances = new Instances({} as never);
  Object.assign(instances.verification, { isPending, allowedLaunches: 0 });
  const ec2 = new Ec2({ instances }, { account: '000000000000', region: 'eu-central-1' });
  const server = createServer(async (request, response) => {
    const { status, body } = (await ec2.answer(await text(request)))!;
    response.writeHead(status).end(body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  vi.stubEnv('AWS_ENDPOINT_URL', `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  for (const name of ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY']) vi.stubEnv(name, 'test');
  const { host, advance } = createVirtualHost();
  const ticking = setInterval(() => advance(5_000), 5);
  onTestFinished(() => {
    clearInterval(ticking);
    server.close();
    vi.unstubAllEnvs();
  });
  const account = new AwsAccount({ region: 'eu-central-1', signal: new AbortController().signal });
  const notes: string[] = [];
  return { instances, notes, args: [account, host.clock, (note: string) => notes.push(note)] as const };
}

it('does not wait in a verified account, and launches nothing', async () => {
  const { instances, notes, args } = await newRegion(false);
  await waitForVerification(...args);
  expect(notes).toEqual([]);
  expect(instances.all()).toEqual([]);
});

it('says why it waits, and goes on after the verification', async () => {
  const { instances, notes, args } = await newRegion(true);
  const waiting = waitForVerification(...args);
  await expect.poll(() => notes, { timeout: 20_000, interval: 5 }).toEqual([BEING_VERIFIED]);
  instances.verification.isPending = false;
  await waiting;
});

it('gives up if the verification takes long', async () => {
  const { args } = await newRegion(true);
  await expect(waitForVerification(...args)).rejects.toThrow(/still verifying.*Nothing was deployed/);
});

it('reports a verification that begins during the deployment', async () => {
  const { instances, notes, args } = await newRegion(false);
  onTestFinished(watchVerification(...args));
  instances.verification.isPending = true;
  await expect.poll(() => notes, { timeout: 20_000 }).toEqual([BEING_VERIFIED]);
});
