import type { AgentConfig } from '@skep/contract';
import type { AgentClient } from '@skep/contract/api/agent-endpoints';
import { sleep } from '@skep/host/timing';
import { SimWorld } from '@skep/sim';
import { expect, it } from 'vitest';
import { RoleCredentialServer } from './role-credentials.ts';

const MINUTE_MS = 60_000;
const role = { arn: 'of-db', region: 'eu-north-1' };

/** The control API numbers its credentials, and each lasts an hour. */
async function openNode({ isDown = false } = {}) {
  const world = new SimWorld({ seed: 1 });
  const host = world.createHost({ address: '10.0.0.1' });
  const api = { isDown, issued: 0 };
  async function getRoleCredentials() {
    if (api.isDown) throw new Error('The control API is away.');
    api.issued += 1;
    const Expiration = new Date(host.clock.wallTime() + 60 * MINUTE_MS).toISOString();
    return { AccessKeyId: `key-${api.issued}`, SecretAccessKey: 'secret', Token: 'token', Expiration };
  }
  const warnings: string[] = [];
  const directClient = () => ({ getRoleCredentials }) as unknown as AgentClient;
  const config = { cluster: 'lab', dataDirectory: '/data' } as AgentConfig;
  const server = new RoleCredentialServer({ host, config, directClient }, (text) => warnings.push(text));
  await world.complete(server.setRole(role));
  const variables = server.variables(role);
  async function read(authorization: string) {
    const answer = await host.http.fetch(variables.AWS_CONTAINER_CREDENTIALS_FULL_URI!, {
      headers: { authorization },
    });
    return { status: answer.status, ...((await answer.json()) as object) };
  }
  return {
    api,
    server,
    warnings,
    readTokenFile: async () =>
      new TextDecoder().decode(
        await world.complete(host.files.read(variables.AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE!, 100)),
      ),
    ask: (token = variables.AWS_CONTAINER_AUTHORIZATION_TOKEN!) => world.complete(read(token)),
    wait: (minutes: number) => world.complete(sleep(host.clock, minutes * MINUTE_MS)),
    removeRole: () => world.complete(server.setRole(undefined)),
  };
}

it('answers only a caller with the token', async () => {
  const { ask, readTokenFile } = await openNode();
  expect(await ask()).toMatchObject({ status: 200, AccessKeyId: 'key-1' });
  expect(await ask(await readTokenFile())).toMatchObject({ status: 200 });
  for (const token of ['', 'guess'])
    expect(await ask(token)).toEqual({ status: 401, Code: 'Unauthorized', Message: expect.any(String) });
});

it('renews early, and serves valid credentials through an outage of the control API', async () => {
  const { api, ask, wait, warnings } = await openNode();
  await wait(29);
  api.isDown = true;
  await wait(45);
  expect(await ask()).toMatchObject({ status: 200, AccessKeyId: 'key-2' });
  expect(warnings).toEqual(['The node gets no new AWS credentials: The control API is away.']);
  await wait(2);
  expect(await ask()).toMatchObject({ status: 503, Message: 'The control API is away.' });
  api.isDown = false;
  await wait(1);
  expect(await ask()).toMatchObject({ status: 200, AccessKeyId: 'key-3' });
});

it('says why the first credentials are missing', async () => {
  const { api, server, wait } = await openNode({ isDown: true });
  expect(server).toMatchObject({ isWaiting: true, problem: 'The control API is away.' });
  api.isDown = false;
  await wait(1);
  expect(server).toMatchObject({ isWaiting: false, problem: undefined });
});

it('has no port, no variables and no requests without a role', async () => {
  const { api, server, ask, wait, removeRole } = await openNode();
  await removeRole();
  await wait(60);
  expect(api.issued).toBe(1);
  expect(server.variables(undefined)).toEqual({});
  await expect(ask()).rejects.toMatchObject({ name: 'HostError' });
});
