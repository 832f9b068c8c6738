/**
 * Runs the part "store" of `npm run aws:acceptance` (see README.md): the real previous release deploys etcd, and this version
 * takes over. While the script pauses, the other tests use its stack, so they depend on their order.
 */
import { appendFileSync, globSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DescribeParametersCommand, SSMClient } from '@aws-sdk/client-ssm';
import { version } from '@skep/host/version';
import { afterAll, describe, expect, it } from 'vitest';
import { clientOf, type EmulatedUser } from '../../tools/aws-local/account/emulated-user.ts';
import { patiently } from '../cli/kept-data.ts';
import { PREVIOUS, PREVIOUS_VERSION, runRelease } from '../compatibility/releases.ts';
import { expectSuccess } from '../compatibility/upgrade-journey.ts';
import { type Acceptance, startAcceptance } from './acceptance-script.ts';
import { endAtFirstFailure, STEP_MS, useAccount } from './open-account.ts';
import { etcdImage } from './redis-image.ts';

const STACK = 'Bees-store';
const SESSION_MS = 30_000;
const members = ['db-1', 'db-2', 'db-3'];

let user: EmulatedUser;
let acceptance: Acceptance;
let spec: string;
let processes: string[];

const { skep, connect, disconnect } = useAccount((opened) => {
  user = opened;
  user.account.front.instances.limits.sessionMs = SESSION_MS;
});
afterAll(() => void acceptance?.child.kill('SIGKILL'));

const deployArguments = () => [
  'aws',
  'deploy',
  spec,
  '--stack',
  STACK,
  '--control-instance-type',
  't3.small',
  '--yes',
  ...user.settings,
];
const status = async () => JSON.parse((await skep('status', '--json')).stdout);
const inNode = async (slot: string, command: string) => expectSuccess(await skep('exec', slot, command));

/** Expects the first key on each member. Returns the instance of each member, and the start time of its etcd. */
async function inspect(): Promise<string[]> {
  await connect('--stack', STACK);
  await expect.poll(async () => (await status()).clusters?.[0]?.isWell, patiently).toBe(true);
  const metrics = `node -e 'fetch("http://localhost:2379/metrics").then((r) => r.text()).then(console.log)'`;
  const command = `etcdctl get colour --print-value-only --consistency=s; ${metrics} | grep ^process_start_time`;
  const found: string[] = [];
  for (const slot of members) found.push(await inNode(slot, command));
  expect(found).toEqual(Array(3).fill(expect.stringMatching(/^blue\nprocess_start_time/)));
  return [...user.machines(), ...found];
}

describe('a stack of the previous release', { timeout: STEP_MS }, () => {
  endAtFirstFailure();

  it('gets this version, three members and a role from the acceptance run', async () => {
    acceptance = startAcceptance(
      user,
      '--only',
      'store',
      '--stack',
      'Bees',
      '--pause',
      '--base-image',
      etcdImage(),
    );
    await acceptance.untilPaused();
    expect(acceptance.report(), acceptance.output()).toMatch(
      /keeps its process \| passed.*three members \| passed.*parameter with it \| passed/s,
    );
    expect(acceptance.output()).toMatch(
      new RegExp(
        `upgrade +Skep from ${PREVIOUS_VERSION} .*No node needs a change.*programs keep running.*: db-1`,
        's',
      ),
    );
    expect(user.account.front.permissions.denials.splice(0)).toEqual([
      expect.stringMatching(/Roledb.* may not ssm:GetParameter on \S+other/),
    ]);
    spec = globSync(join(user.environment.HOME!, 'skep-acceptance-*/cluster.yaml'))[0]!;
  });

  it('renews the credentials of the role, and keeps them out of the status, the events and the logs', async () => {
    await connect('--stack', STACK);
    await sleep(SESSION_MS);
    expect(await inNode('db-2', `node /read-parameter.cjs /${STACK}/granted`)).toBe('granted\n');
    const token = await inNode('db-2', 'printf $AWS_CONTAINER_AUTHORIZATION_TOKEN');
    expect(token).toHaveLength(64);
    const texts = JSON.stringify([await status(), await skep('events'), await skep('logs', 'db')]);
    expect(texts).toContain('iamRole');
    expect(texts).not.toContain(token);
    // The emulator's session tokens have this form.
    expect(texts).not.toMatch(/role:[\w-]+\/20/);
  });

  // The root service of the old instance pulls an image only with a valid grant of the new control API.
  it('takes the role away, and brings a new image to the instance of the previous release', async () => {
    const machines = user.machines();
    appendFileSync(join(dirname(spec), 'etcd/Dockerfile'), 'ENV RELEASE=second\n');
    expect(expectSuccess(await skep(...deployArguments()))).toMatch(/restart +db-1, db-2, db-3 /);
    expect(user.machines()).toEqual(machines);
    processes = await inspect();
    expect(await inNode('db-1', 'echo $RELEASE $AWS_CONTAINER_AUTHORIZATION_TOKEN')).toBe('second\n');
  });

  it('goes back to the previous release, and restarts no program', async () => {
    const args = [...deployArguments(), '--set', `downgradeFrom=${version}`];
    expectSuccess(await runRelease(PREVIOUS, args, user.state, user.environment));
    expect(await inspect()).toEqual(processes);
    expect(await status()).toMatchObject({ version: PREVIOUS_VERSION });
  });

  it('stays there if the control API of an upgrade crashes, and restarts no program', async () => {
    // Otherwise the stack would wait 14 minutes for the control API.
    user.account.limitFunctions(150_000);
    expect(await skep(...deployArguments(), ...user.breakNextImage('control-api'))).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/The control API does not answer.*has rolled the stack back/s),
    });
    expect(await inspect()).toEqual(processes);
    expect(await status()).toMatchObject({ version: PREVIOUS_VERSION });
  });

  it('leaves nothing after the acceptance run', async () => {
    await disconnect();
    acceptance.child.stdin.write('\n');
    const { code, stdout } = await acceptance.finished;
    expect(code, stdout).toBe(0);
    expect(acceptance.report()).toMatch(/leftovers \| passed/);
    expect([user.machines(), user.controlInstance(), user.account.front.volumes.all()]).toEqual([
      [],
      undefined,
      [],
    ]);
    const { Parameters } = await new SSMClient(clientOf(user)).send(new DescribeParametersCommand());
    expect(JSON.stringify(Parameters)).not.toContain('Bees');
  });
});
