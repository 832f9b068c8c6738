/** The guest's kernel is older than many others, and permits more. So this computer's kernel tries the rules too. */
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { vethDetour } from '../../linux/src/network/rules.ts';

it('sets up the detour for download limits in a user namespace', () => {
  const { ip, tc, nft } = vethDetour('eth0', '02:00:00:00:00:01', true);
  const script = `PATH=$PATH:/usr/sbin:/sbin
    ip link add eth0 type veth
    echo "$0" | ip -batch -
    echo "$1" | tc -batch -
    echo "$2" | nft -f -`;
  const command = ['--map-root-user', '--net', 'sh', '-ec', script, ip, tc, nft];
  expect(spawnSync('unshare', command, { encoding: 'utf8' })).toMatchObject({ status: 0, stderr: '' });
});
