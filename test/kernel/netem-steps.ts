/**
 * Replays the agent's commands in a kernel that has netem, and measures the path between two nodes. All times come
 * from the guest's clock, which counts instructions.
 */
import type { Conditions } from '@skep/contract';
import { openKernelNetwork } from '../../linux/src/network/kernel-network.ts';
import { runInGuest } from './guest.ts';

const [ONE, OTHER, API] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const HARDWARE_ADDRESS = '02:00:00:00:00:01';
// With IPv6, each new device would send router solicitations at random times, and the counters would include them.
const NO_IPV6 = 'sysctl -w net.ipv6.conf.default.disable_ipv6=1';
const lines = [
  `/tools/ip netns add one
  /tools/ip netns add other
  nsenter -n/run/netns/one ${NO_IPV6}
  /tools/ip -n one link add eth0 address ${HARDWARE_ADDRESS} type veth peer name eth0 netns other
  /tools/ip -n one address add ${ONE}/24 dev eth0
  /tools/ip -n other address add ${OTHER}/24 dev eth0
  /tools/ip -n other address add ${API}/24 dev eth0
  for node in one other; do /tools/ip -n $node link set eth0 up; done`,
];
const inside = (node: string) => `nsenter -n/run/netns/${node}`;

/** A node whose commands go into the guest's script. */
const openNode = (node: string) =>
  openKernelNetwork(
    {
      lost: new Promise(() => undefined),
      async ask(request) {
        if (!('tool' in request)) throw new Error('The agent did not choose netem.');
        const flag = request.tool === 'nft' ? '-f' : '-batch';
        lines.push(`${inside(node)} /tools/${request.tool} ${flag} - <<'END'\n${request.input}END`);
        return { sent: {}, received: {}, output: `mtu 1500 link/ether ${HARDWARE_ADDRESS}` };
      },
    },
    {
      system: { release: '6.1', congestionControl: '' },
      address: node === 'one' ? ONE : OTHER,
      device: 'eth0',
      exemptHosts: [API],
    },
  );

const ping = (count: number, intervalS: number, host = OTHER) =>
  `${inside('one')} ping -c ${count} -i ${intervalS} -W 1 ${host}`;
/** Prints the time before and after 4 MB have crossed a TCP connection. */
const transfer = (from: string, to: string, host: string) =>
  `${inside(to)} nc -l -p 9 -e sh -c 'cat /proc/uptime >/times; cat >/dev/null; cat /proc/uptime >>/times' &
  sleep 1
  dd if=/dev/zero bs=40000 count=100 2>/dev/null | ${inside(from)} nc ${host} 9
  wait
  cat /times`;
const delayedPackets = `${inside('one')} /tools/tc -s qdisc show dev delay root`;

const everywhere = (path: object): Conditions => ({ paths: [{ with: 'any', ...path }] });
const limited = { ...everywhere({ delayMs: 5 }), link: { upBytesPerSecond: 1e6, downBytesPerSecond: 2e6 } };
/** The conditions of both nodes, and a measurement. The steps run in order, so each one also tests a change. */
const steps = {
  warmUp: [{}, {}, `${ping(1, 1)}; ${ping(1, 1, API)}`],
  delay: [everywhere({ delayMs: 25 }), everywhere({ delayMs: 25 }), ping(10, 0.1)],
  // Ping would not wait for packets with this delay.
  api: [everywhere({ delayMs: 5_000 }), {}, ping(10, 0.1, API)],
  byHost: [
    {
      paths: [
        { with: [OTHER], delayMs: 70.5 },
        { with: 'any', delayMs: 25 },
      ],
    },
    {},
    ping(10, 0.1),
  ],
  jitter: [everywhere({ delayMs: 10, jitterMs: 20 }), {}, ping(200, 0.04)],
  order: [everywhere({ delayMs: 10, jitterMs: 20 }), {}, ping(200, 0.002)],
  loss: [
    everywhere({ delayMs: 5, lossRate: 0.2 }),
    everywhere({ delayMs: 5, lossRate: 0.2 }),
    ping(1_000, 0.002),
  ],
  up: [limited, everywhere({ delayMs: 5 }), transfer('one', 'other', OTHER)],
  down: [limited, everywhere({ delayMs: 5 }), transfer('other', 'one', ONE)],
  cutIn: [everywhere({ delayMs: 5, cut: 'in' }), {}, `${ping(10, 0.1)} || true`],
  cutOut: [everywhere({ delayMs: 5, cut: 'out' }), {}, ping(10, 0.1)],
  ended: [{}, {}, `${delayedPackets}; ${ping(10, 0.1)}; ${delayedPackets}`],
} satisfies Record<string, [Conditions, Conditions, string]>;
type Step = keyof typeof steps;

export async function measureNetem() {
  const [one, other] = [await openNode('one'), await openNode('other')];
  for (const [name, [ofOne, ofOther, measurement]] of Object.entries(steps)) {
    await one.setConditions(ofOne);
    await other.setConditions(ofOther);
    lines.push(`echo '# ${name}'`, measurement);
  }
  const output = runInGuest(lines.join('\n'));

  function numbers(step: Step, pattern: RegExp): number[] {
    const section = output.split(`# ${step}\n`)[1]!.split('# ')[0]!;
    return [...section.matchAll(pattern)].map(([, number]) => Number(number));
  }
  return {
    numbers,
    /** Sorted, with one entry for each ping that got an answer. */
    roundTripsMs: (step: Step) => numbers(step, /time=([\d.]+)/g).sort((a, b) => a - b),
    bytesPerSecond(step: 'up' | 'down'): number {
      const [start, end] = numbers(step, /^([\d.]+) /gm);
      return 4e6 / (end! - start!);
    },
  };
}
