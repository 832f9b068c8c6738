/** Things that some tests need besides Node. A test declares one with a tag: `{ tags: ['needs-python'] }`. */
import { spawnSync } from 'node:child_process';
import { createServer } from 'node:net';

interface Need {
  readonly isMet: () => boolean | Promise<boolean>;
  /** The reason for skipping a test if the need is not met. */
  readonly reason: string;
}

function hasProgram(program: string, versionText: string): boolean {
  const { status, stdout } = spawnSync(program, ['--version'], { encoding: 'utf8' });
  return status === 0 && stdout.includes(versionText);
}

function canListenOn(host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.on('error', () => resolve(false));
    server.listen(0, host, () => server.close(() => resolve(true)));
  });
}

export const needs: Record<string, Need> = {
  'needs-bash': { isMet: () => hasProgram('bash', 'bash'), reason: 'bash is not installed.' },
  'needs-gnu-tar': { isMet: () => hasProgram('tar', 'GNU tar'), reason: 'tar is missing or is not GNU tar.' },
  'needs-busybox': {
    isMet: () => spawnSync('busybox', ['true']).status === 0,
    reason: 'BusyBox is not installed.',
  },
  'needs-python': { isMet: () => hasProgram('python3', 'Python'), reason: 'python3 is not installed.' },
  'needs-ipv6': { isMet: () => canListenOn('::1'), reason: 'The loopback interface has no IPv6 address.' },
  'needs-loopback-range': {
    isMet: () => canListenOn('127.9.8.7'),
    reason: 'The loopback interface does not have all addresses of 127.0.0.0/8.',
  },
  'needs-linux': { isMet: () => process.platform === 'linux', reason: 'This system is not Linux.' },
  'needs-namespaces': {
    isMet: () => spawnSync('unshare', ['--map-root-user', '--net', 'ip', 'link']).status === 0,
    reason: 'This user cannot create a network namespace.',
  },
  'needs-root': { isMet: () => process.getuid?.() === 0, reason: 'The user is not root.' },
};

export const needTags = Object.entries(needs).map(([name, { reason }]) => ({
  name,
  description: `Skipped in this case: ${reason}`,
}));
