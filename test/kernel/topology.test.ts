/** Applies the conditions of a node in a graph to a real network namespace, and pings the node from several senders. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

const senders = {
  neighbour: '10.0.0.5',
  unlistedNode: '10.0.0.6',
  controlApi: '10.0.0.7',
  endpoint: '10.0.0.77',
  nameServer: '10.0.0.8',
  nextControlApi: '10.0.0.9',
  outside: '10.0.1.5',
};

const AGENT = `import { execSync } from 'node:child_process';
  import { setServers } from 'node:dns';
  import { combineConditions } from '@skep/contract/faults/combine-conditions';
  import { writeFileSync } from 'node:fs';
  import { mock } from 'node:test';
  const senders = ${JSON.stringify(senders)};
  setServers([senders.nameServer]);
  mock.timers.enable({ apis: ['setInterval'] });
  writeFileSync('/etc/hosts', senders.controlApi + ' api\\n' + senders.endpoint + ' logs');
  const { connectKernel } = await import('@skep/linux/network');
  const ranges = ['10.0.0.4-10.0.0.254'];
  const kernel = await connectKernel({ address: '10.0.0.4', exemptHost: 'api', services: ['logs'], ranges });
  const paths = [{ with: [senders.neighbour] }, { with: 'any', cut: 'both' }];
  await kernel.setConditions(combineConditions([{ paths }]));
  writeFileSync('/etc/hosts', senders.nextControlApi + ' api');
  await new Promise((resolve) => {
    const { exempt } = kernel;
    kernel.exempt = (hosts) => resolve(exempt.call(kernel, hosts));
    mock.timers.tick(30_000);
  });
  for (const [name, address] of Object.entries(senders))
    execSync(\`nsenter -t $FAR -n busybox ping -c 1 -W 2 -I \${address} 10.0.0.4 >&2 || echo \${name}\`, {
      stdio: ['ignore', 'inherit', 'ignore'],
    });
  process.exit();`;

it("drops only the unlisted senders in the nodes' subnets", () => {
  const script = `PATH=$PATH:/usr/sbin:/sbin
    mount -t tmpfs none /mnt
    touch /mnt/hosts
    mount --bind /mnt/hosts /etc/hosts
    unshare --net sleep 60 >/dev/null 2>&1 &
    export FAR=$!
    trap 'kill $FAR' EXIT
    until [ "$(readlink /proc/$FAR/ns/net)" != "$(readlink /proc/$$/ns/net)" ]; do sleep 0.1; done
    ip link add ens5 up type veth peer name far netns $FAR
    ip address add 10.0.0.4/16 dev ens5
    nsenter -t $FAR -n ip link set far up
    for sender in ${Object.values(senders).join(' ')}; do nsenter -t $FAR -n ip address add $sender/16 dev far; done
    until ip link show ens5 | grep -q 'state UP'; do sleep 0.1; done
    python3 -B linux/src/network/skep-network-helper &
    "$0" --input-type=module -e "$1"`;
  const command = ['--map-root-user', '--net', '--mount', 'sh', '-ec', script, process.execPath, AGENT];
  const dropped = execFileSync('unshare', command, {
    cwd: join(import.meta.dirname, '../..'),
    encoding: 'utf8',
  });
  expect(dropped).toBe('unlistedNode\n');
});
