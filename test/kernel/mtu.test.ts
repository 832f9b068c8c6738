/** Connects an agent to the real network helper, in a network namespace of their own. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const AGENT = `import { connectKernel } from '@skep/linux/network';
  await connectKernel({ address: '10.0.0.1', exemptHost: '127.0.0.1' });
  process.exit();`;

it.each([
  [9_001, 1_500],
  [1_400, 1_400],
])('turns an MTU of %d into %d', (before, after) => {
  const script = `PATH=$PATH:/usr/sbin:/sbin
    ip link add ens5 mtu ${before} up type veth peer name far
    ip link set far up
    ip address add 10.0.0.1/24 dev ens5
    python3 -B linux/src/network/skep-network-helper &
    "$0" --input-type=module -e "$1"
    ip -json link show ens5`;
  const command = ['--map-root-user', '--net', 'sh', '-ec', script, process.execPath, AGENT];
  const output = execFileSync('unshare', command, {
    cwd: join(import.meta.dirname, '../..'),
    encoding: 'utf8',
  });
  expect(JSON.parse(output)).toMatchObject([{ mtu: after }]);
});
