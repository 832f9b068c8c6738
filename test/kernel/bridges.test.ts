/** A cluster needs over 250 programs to get a second bridge. So this connects two nodes with such addresses by hand. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';

/** Sends for four seconds, and prints how it has heard the other node. */
const node = `import select, socket, sys, time
own, other = sys.argv[1:]
link = socket.socket(type=socket.SOCK_DGRAM)
link.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
link.bind(('', 7000))
heard = set()
for _ in range(40):
    link.sendto(b'broadcast', ('10.77.255.255', 7000))
    link.sendto(b'unicast', (other, 7000))
    time.sleep(0.1)
    while select.select([link], [], [], 0)[0]:
        text, (sender, _) = link.recvfrom(99)
        if sender == other: heard.add(text.decode())
# Both nodes share the output, so each must write its line at once.
sys.stdout.write(' '.join([own, *sorted(heard)]) + '\\n')`;

it('passes broadcast and unicast between the nodes of two bridges', () => {
  const script = `echo | sh "$0" run_router >/dev/null
    start() { unshare --net sh "$0" connect $$ $1 lan python3 -c "$NODE" $1 $2; }
    start 10.77.1.250 10.77.2.1 & start 10.77.2.1 10.77.1.250; wait`;
  const file = join(import.meta.dirname, '../../linux/src/namespaces/namespaces.sh');
  const options = { encoding: 'utf8', env: { ...process.env, NODE: node } } as const;
  const { stdout, stderr } = spawnSync(
    'unshare',
    ['--map-root-user', '--net', 'sh', '-ec', script, file],
    options,
  );
  expect(stdout.trim().split('\n').sort(), stderr).toEqual([
    '10.77.1.250 broadcast unicast',
    '10.77.2.1 broadcast unicast',
  ]);
}, 30_000);
