import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';

it('accepts the address of an interface without a link as this computer’s own (needs root)', () => {
  // Docker's default bridge has no link while no container uses it.
  const network =
    'ip link set lo up && ip link add docker0 type bridge && ip address add 172.17.0.1/16 dev docker0';
  const script = `
    const { isLocalCaller } = await import('${import.meta.resolve('./gateway.ts')}');
    console.log(JSON.stringify(['172.17.0.1', '172.17.0.2'].map((address) => isLocalCaller(address, '10.64.0.1'))));`;
  const command = ['sh', '-c', `${network} && "$0" --eval "$1"`, process.execPath, script];
  expect(execFileSync('unshare', ['--net', ...command], { encoding: 'utf8' })).toBe('[true,false]\n');
});
