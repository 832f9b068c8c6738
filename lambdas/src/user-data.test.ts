import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { AgentConfig, runnerAbilities } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { renderNodeUserData } from './user-data.ts';

const joinSecret = 'ab'.repeat(32);
const config = {
  apiUrl: 'https://control.trial.internal:7700',
  cluster: 'trial',
  clusterUid: '0123456789abcdef0123456789abcdef',
  slot: 'bootstrap-2',
  role: 'bootstrap' as const,
  group: 'bootstrap',
  generation: 3,
  attempt: 1,
  joinSecret,
  listen: { host: '10.83.128.9', port: 6881 },
  ringPort: 6882,
  healthPort: 6883,
  reportIntervalMs: 1_000,
  graceMs: 6_000,
  orphanMs: 60_000,
  uploadBytesPerSecond: 0,
  downloadBytesPerSecond: 0,
};
const DIGEST = `sha256:${'a'.repeat(64)}`;
const FROM_ECR = `123456789012.dkr.ecr.eu-west-1.amazonaws.com/trial@${DIGEST}`;
const FROM_ELSEWHERE = `127.0.0.1:5000/trial@${DIGEST}`;

interface WrittenFile {
  path: string;
  permissions: string;
  content: string;
}

function filesOf(userData: string): Map<string, WrittenFile> {
  const document = parse(userData) as { write_files: WrittenFile[] };
  return new Map(document.write_files.map((file) => [file.path, file]));
}

describe('user data of a node', () => {
  it('writes a valid agent configuration', () => {
    const file = filesOf(renderNodeUserData({ image: FROM_ECR, config })).get(
      '/var/lib/skep/machine/agent.json',
    );
    expect(AgentConfig.parse(JSON.parse(file!.content))).toEqual({ ...config, dataDirectory: '/data' });
  });

  it('keeps secrets in one file that only its owner can read', () => {
    const userData = renderNodeUserData({ image: FROM_ECR, config });
    expect(userData.split(joinSecret)).toHaveLength(2);
    const holders = [...filesOf(userData).values()].filter((file) => file.content.includes(joinSecret));
    expect(holders).toMatchObject([{ path: '/var/lib/skep/machine/agent.json', permissions: '0600' }]);
    expect(userData).not.toMatch(/set -[a-z]*x|xtrace|--password /);
  });

  it('runs the image by its digest, locked down', () => {
    const program = filesOf(renderNodeUserData({ image: FROM_ECR, config })).get(
      '/usr/local/lib/skep/run-agent',
    );
    expect(program!.content).toContain(`'${FROM_ECR}' agent`);
    for (const flag of ['--read-only', '--cap-drop ALL', 'no-new-privileges', '--network host']) {
      expect(program!.content).toContain(flag);
    }
  });

  it('blocks the agent’s access to the instance metadata service', () => {
    const program = filesOf(renderNodeUserData({ image: FROM_ECR, config })).get(
      '/usr/local/lib/skep/set-up-machine',
    );
    expect(program!.content).toMatch(/iptables .*169\.254\.169\.254 .*--uid-owner 10001 --jump REJECT/);
  });

  it.each([
    [{}, 0],
    [{ role: 'program' as const, group: 'etcd' }, 1],
    [{ hasClients: true }, 1],
    [{ strategy: { file: 'a.ts', source: '', params: {} } }, 1],
  ])(
    'without the owner match of iptables, ends the boot only for the code of a user: %j',
    (more, expected) => {
      const files = filesOf(renderNodeUserData({ image: FROM_ECR, config: { ...config, ...more } }));
      const [step] = /^if ! iptables.*?^fi$/ms.exec(
        files.get('/usr/local/lib/skep/set-up-machine')!.content,
      )!;
      const { status, stderr } = spawnSync('sh', ['-ec', `iptables() { return 1; }\n${step}`]);
      expect(status).toBe(expected);
      expect(String(stderr)).toContain('kernel');
    },
  );

  it('has room for the largest strategy, beside a certificate and the network helper', () => {
    const code = readFileSync(new URL('../../p2p-core/src/node.ts', import.meta.url), 'utf8');
    const strategy = {
      file: 'a.ts',
      source: code.slice(0, runnerAbilities.aws!.maxStrategyLength),
      params: {},
    };
    const apiCertificate = randomBytes(600).toString('base64');
    const large = {
      ...config,
      strategy,
      apiCertificate,
      shapesInKernel: true as const,
      nodeRanges: Array(6).fill('10.183.128.4-10.183.131.254'),
      listen: { port: 6881 },
    };
    const file = filesOf(
      renderNodeUserData({
        image: FROM_ECR,
        config: large,
        logs: { region: 'ap-southeast-2', group: `/skep/${'a'.repeat(39)}` },
      }),
    ).get('/var/lib/skep/machine/agent.json');
    expect(JSON.parse(String(gunzipSync(Buffer.from(file!.content, 'base64'))))).toMatchObject(large);
  });

  /** Runs the boot script with fake programs, and returns their calls. */
  function bootWith(image: string, pullStatus: number): string {
    const logs = { region: 'eu-north-1', group: '/skep/Bees' };
    const { content } = filesOf(renderNodeUserData({ image, config, logs })).get(
      '/usr/local/lib/skep/set-up-machine',
    )!;
    const programs = 'chown chmod install systemctl iptables sleep dnf aws poweroff'.split(' ');
    const fakes = [
      ...programs.map((name) => `${name}() { echo ${name} "$@" >&2; }`),
      `docker() { echo docker "$@" >&2; [ "$3" != pull ] || return ${pullStatus}; }`,
      `timeout() { "\${@:2}"; }; tail() { echo 'pull "denied"'; }`,
    ];
    // The test must not write to this computer's /var/log, and only root could.
    const script = content.replaceAll('/var/log/skep-boot.log', '/dev/null');
    return spawnSync('bash', ['-c', [...fakes, script].join('\n')], { encoding: 'utf8' }).stdout;
  }

  it('logs in only for an image in ECR, and installs nothing', { tags: ['needs-bash'] }, () => {
    const calls = bootWith(FROM_ECR, 0);
    expect(calls).toContain('aws ecr get-login-password --region eu-west-1\n');
    expect(calls).toMatch(/login --username AWS --password-stdin 123456789012\S+\n.*pull --quiet/s);
    expect(calls).not.toMatch(/dnf|poweroff|aws logs/);
    expect(bootWith(FROM_ELSEWHERE, 0)).not.toContain('login');
  });

  it('sends the log of a failed boot to CloudWatch before it powers off', {
    tags: ['needs-bash', 'needs-python'],
  }, () => {
    const [, stream, events] =
      /put-log-events .* --log-stream-name (\S+) --log-events (.*)\npoweroff\n$/.exec(
        bootWith(FROM_ECR, 1),
      ) ?? [];
    expect(stream).toBe(`nodes/bootstrap-2@3/attempt-1/${config.clusterUid}`);
    expect(JSON.parse(events!)).toEqual([{ timestamp: expect.any(Number), message: 'pull "denied"\n' }]);
  });

  it.each([
    [{ role: 'program' as const, group: 'web', image: 'nginx' }, ["skep-images.py 'nginx'"]],
    [{ role: 'program' as const, group: 'web' }, ['--name skep-agent']],
    [{}, []],
  ])('limits the memory of the container that runs a program: %j', (more, expected) => {
    const files = filesOf(renderNodeUserData({ image: FROM_ECR, config: { ...config, ...more } }));
    const script = files.get('/usr/local/lib/skep/run-agent')!.content.replaceAll('\\\n', '');
    expect(
      [...script.matchAll(/((?:--name|skep-images\.py) \S+) .*--memory /g)].map(([, name]) => name),
    ).toEqual(expected);
  });

  it('keeps the log of a program off the serial console', () => {
    const files = filesOf(
      renderNodeUserData({ image: FROM_ECR, config: { ...config, role: 'program' as const, group: 'web' } }),
    );
    expect(files.get('/etc/systemd/system/skep-agent.service')!.content).toContain(
      'StandardOutput=journal\n',
    );
  });

  it('is deterministic', () => {
    expect(renderNodeUserData({ image: FROM_ECR, config })).toBe(
      renderNodeUserData({ image: FROM_ECR, config: { ...config } }),
    );
  });

  it('rejects an image name that is incomplete or unsafe in a shell', () => {
    for (const image of ['registry.example/trial:latest', `registry.example/tri'al@${DIGEST}`, DIGEST]) {
      expect(() => renderNodeUserData({ image, config })).toThrow('registry/repository@sha256:digest');
    }
    const unsafe = { ...config, image: "a'; reboot; '" };
    expect(() => renderNodeUserData({ image: FROM_ECR, config: unsafe })).toThrow('not the name of an image');
  });

  it('rejects a document over EC2’s size limit', () => {
    const large = { ...config, apiUrl: `https://control.internal/${'a'.repeat(16_000)}` };
    expect(() => renderNodeUserData({ image: FROM_ECR, config: large })).toThrow('EC2 takes at most 16384');
  });
});
