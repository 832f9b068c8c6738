/** Checks the user data of the control API's instance. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { renderControlApiUserData } from './control-api-boot.ts';

const IMAGE = `123456789012.dkr.ecr.eu-west-1.amazonaws.com/bees@sha256:${'a'.repeat(64)}`;
const environment = { SKEP_RUNNER: 'aws', SKEP_SUBNETS: '[{"subnetId":"subnet-1"}]' };
const userData = renderControlApiUserData({ image: IMAGE, environment });
const files = new Map(
  (
    parse(userData) as { write_files: { path: string; permissions: string; content: string }[] }
  ).write_files.map((file) => [file.path, file]),
);

describe('user data of the control plane', () => {
  const scratch = mkdtempSync(join(tmpdir(), 'skep-user-data-'));
  afterAll(() => rmSync(scratch, { recursive: true, force: true }));

  it('passes the environment in a file that only root can read', () => {
    expect(files.get('/etc/skep/control-api.env')).toMatchObject({
      permissions: '0600',
      content: 'SKEP_RUNNER=aws\nSKEP_SUBNETS=[{"subnetId":"subnet-1"}]\n',
    });
  });

  it('runs the image by digest, without privileges, and always restarts it', () => {
    const program = files.get('/usr/local/lib/skep/run-control-api')!.content;
    for (const part of [`'${IMAGE}' control-api`, '--read-only', '--cap-drop ALL', 'no-new-privileges']) {
      expect(program).toContain(part);
    }
    expect(files.get('/etc/systemd/system/skep-control-api.service')!.content).toContain('Restart=always');
  });

  it('prints no secrets', () => {
    expect(userData).not.toMatch(/set -[a-z]*x|xtrace|--password /);
  });

  it('restarts an unhealthy control API five times, then powers off', {
    tags: ['slow', 'needs-bash'],
  }, () => {
    const count = join(scratch, 'unhealthy');
    const calls = join(scratch, 'calls');
    const check = files
      .get('/usr/local/lib/skep/check-control-api')!
      .content.replaceAll('/run/skep-unhealthy', count);
    writeFileSync(join(scratch, 'check'), check, { mode: 0o700 });
    writeFileSync(join(scratch, 'docker'), '#!/bin/sh\necho "$HEALTH"\n[ "$HEALTH" != none ]\n', {
      mode: 0o700,
    });
    for (const program of ['systemctl', 'poweroff']) {
      writeFileSync(join(scratch, program), `#!/bin/sh\necho ${program} "$@" >> ${calls}\n`, { mode: 0o700 });
    }
    /** Runs the script once per health status and returns the commands that it called. */
    const runChecks = (...statuses: string[]) => {
      writeFileSync(calls, '');
      for (const health of statuses) {
        const env = { PATH: `${scratch}:${process.env.PATH}`, HEALTH: health };
        expect(spawnSync('bash', ['check'], { cwd: scratch, env }).status).toBe(0);
      }
      return readFileSync(calls, 'utf8').split('\n').filter(Boolean);
    };
    const restart = 'systemctl restart skep-control-api.service';
    expect(runChecks('starting', 'healthy', 'none')).toEqual([]);
    expect(runChecks(...Array(4).fill('unhealthy'), 'healthy')).toEqual(Array(4).fill(restart));
    // During a restart, the container is briefly missing and then starting.
    expect(runChecks(...Array(5).fill(['unhealthy', 'none', 'starting']).flat())).toEqual(
      Array(5).fill(restart),
    );
    expect(runChecks('unhealthy')).toEqual(['poweroff']);
  });
});
