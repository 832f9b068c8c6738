/** Checks the user data of all instances with cloud-init and ShellCheck. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { renderNodeUserData } from '@skep/lambdas/user-data';
import { afterAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { renderControlApiUserData } from '../../infra/lib/control-api-boot.ts';

const config = {
  apiUrl: 'https://control.trial.internal:7700',
  cluster: 'trial',
  clusterUid: '0123456789abcdef0123456789abcdef',
  slot: 'bootstrap-2',
  role: 'bootstrap' as const,
  group: 'bootstrap',
  generation: 3,
  attempt: 1,
  joinSecret: 'ab'.repeat(32),
  listen: { host: '10.83.128.9', port: 6881 },
  ringPort: 6882,
  healthPort: 6883,
  reportIntervalMs: 1_000,
  graceMs: 6_000,
  orphanMs: 60_000,
  uploadBytesPerSecond: 0,
  downloadBytesPerSecond: 0,
};
const environment = { SKEP_RUNNER: 'aws', SKEP_SUBNETS: '[{"subnetId":"subnet-1"}]' };
const logs = { region: 'eu-west-1', group: '/skep/Trial' };
const DIGEST = `sha256:${'a'.repeat(64)}`;
const FROM_ECR = `123456789012.dkr.ecr.eu-west-1.amazonaws.com/trial@${DIGEST}`;
const FROM_ELSEWHERE = `127.0.0.1:5000/trial@${DIGEST}`;

const scratch = mkdtempSync(join(tmpdir(), 'skep-user-data-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

/** Runs a command with a file that contains `text` as its last argument. */
function check(text: string, program: string, ...args: string[]) {
  writeFileSync(join(scratch, 'file'), text);
  const { status, stdout, stderr } = spawnSync(program, [...args, 'file'], {
    cwd: scratch,
    encoding: 'utf8',
  });
  return { status, output: `${stdout}${stderr}` };
}

const checkSchema = (text: string) => check(text, 'cloud-init', 'schema', '--config-file');

describe.each([
  ['a node with an image from ECR', renderNodeUserData({ image: FROM_ECR, config, logs }), 3],
  ['a node with another image', renderNodeUserData({ image: FROM_ELSEWHERE, config }), 3],
  [
    'a peer with companions and an address from EC2',
    renderNodeUserData({
      image: FROM_ECR,
      config: {
        ...config,
        image: 'etcd',
        role: 'program',
        group: 'etcd',
        listen: { port: 6881 },
        shapesInKernel: true,
      },
    }),
    2,
  ],
  [
    'the control API',
    renderControlApiUserData({ image: FROM_ECR, environment, log: { ...logs, stream: 'control-api' } }),
    3,
  ],
])('the user data of %s', (_, userData, scriptCount) => {
  it('matches the cloud-init schema', () => {
    expect(checkSchema(userData)).toMatchObject({ status: 0 });
  });

  it('has scripts that pass ShellCheck', () => {
    const files: { content: string }[] = parse(userData).write_files;
    const scripts = files.filter(({ content }) => content.startsWith('#!/bin/bash\n'));
    expect(scripts).toHaveLength(scriptCount);
    for (const { content } of scripts)
      expect(check(content, 'shellcheck')).toEqual({ status: 0, output: '' });
  });
});

it('cloud-init rejects wrong user data', () => {
  expect(checkSchema('#cloud-config\nwrite_files:\n  - permissions: 600\n')).toMatchObject({ status: 1 });
});
