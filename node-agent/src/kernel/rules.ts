/** Turns network conditions and NAT into input for `tc` and `nft`. `link` is the node's network device. */
import type { NatKind, PathConditions } from '@skep/contract';
import { FREEZER_PORT } from '@skep/contract/aws/instance';

/** The delay and the jitter of a class of packets, in milliseconds. */
export type DelayClass = readonly [delayMs: number, jitterMs: number];

/** Max queueing delay of a link, similar to that of a home router. */
const QUEUE_MS = 100;
/** As in the ShapedHost, a reordered datagram waits for the path's delay a second time, and at least this long. */
const MIN_REORDER_DELAY_MS = 5;
const CHANCES = 1_000_000;
/** The class `1:0` of `tc` as a number. Some versions of `nft` cannot read the colon in a chain. */
const FIRST_CLASS = 0x1_0000;

const withChance = (rate: number) =>
  rate < 1 ? `numgen random mod ${CHANCES} < ${Math.round(rate * CHANCES)}` : '';

export function rateLimit(device: string, bytesPerSecond: number | undefined): string {
  if (bytesPerSecond === undefined) return `qdisc del dev ${device} root`;
  // The bucket must last for one tick of the kernel's timer, which is at most 10 ms.
  const burstBytes = Math.max(16_384, Math.round(bytesPerSecond / 100));
  const rate = `rate ${Math.round(bytesPerSecond * 8)}bit burst ${burstBytes} latency ${QUEUE_MS}ms`;
  return `qdisc replace dev ${device} root handle 1: tbf ${rate}`;
}

/** Sends the packets of one direction through an ifb device, which gives them a queue of their own. */
export const detour = (link: string, direction: 'ingress' | 'egress'): string =>
  `qdisc replace dev ${link} clsact
  filter add dev ${link} ${direction} protocol ip u32 match u32 0 0 action mirred egress redirect dev ${direction}`;

/**
 * Skep's jitter only adds delay, while netem's varies it in both directions. The rate makes netem keep the
 * order of packets.
 */
export const netemClass = (id: number, [delayMs, jitterMs]: DelayClass): string =>
  `class add dev egress parent 1: classid 1:${id.toString(16)} htb rate 30gbit burst 8m cburst 8m quantum 65536
  qdisc add dev egress parent 1:${id.toString(16)} netem limit 100000 delay ${delayMs + jitterMs / 2}ms ${jitterMs / 2}ms rate 30gbit`;

/**
 * Replaces the rules for paths in one step. The receiver drops packets, because a drop at the sender gives
 * the program an error that no real network would. Both ends of a path get its conditions, so nothing is
 * missed. `idOf` numbers the delay classes from 1.
 */
export function pathRules(
  link: string,
  paths: readonly PathConditions[],
  hasNetem: boolean,
  idOf: (delay: DelayClass) => number,
): string {
  const enter = (delay: DelayClass) =>
    hasNetem ? `meta priority set ${FIRST_CLASS + idOf(delay)}` : `meta mark set ${idOf(delay)}`;
  const chains = paths.map((path, at) => {
    const { delayMs = 0, jitterMs = 0, lossRate, duplicateRate, reorderRate, cut } = path;
    const late: DelayClass = [delayMs + Math.max(MIN_REORDER_DELAY_MS, delayMs), jitterMs];
    const delays = [
      delayMs + jitterMs > 0 && enter([delayMs, jitterMs]),
      reorderRate && `meta l4proto udp ${withChance(reorderRate)} ${enter(late)}`,
    ];
    const drops = [cut && cut !== 'out' && 'drop', lossRate && `${withChance(lossRate)} drop`];
    const copies = [duplicateRate && `meta l4proto udp ${withChance(duplicateRate)} dup to ip daddr`];
    return [
      chain(`from${at}`, [...drops, ...(hasNetem ? [] : delays)]),
      chain(`to${at}`, [...copies, ...(hasNetem ? delays : [])]),
    ].join('\n');
  });
  const choose = (field: string, name: string) =>
    paths.map(
      (path, at) => `${path.with === 'any' ? '' : `ip ${field} { ${path.with.join()} }`} goto ${name}${at}`,
    );
  // Incoming packets are dropped and delayed before the connection tracking of a NAT sees them.
  return `table ip skep
  delete table ip skep
  table ip skep {
    ${chains.join('\n')}
    ${chain('incoming', ['type filter hook prerouting priority -310', `iifname != "${link}" accept`, ...choose('saddr', 'from')])}
    ${chain('outgoing', ['type filter hook postrouting priority 200', `oifname != "${link}" accept`, ...choose('daddr', 'to')])}
  }`;
}

/** Counts bytes by address. An incoming packet counts only if no fault and no NAT has dropped it. */
export function counterRules(link: string, skipped: readonly string[]): string {
  const count = (set: string, hook: string, device: string, field: string) =>
    `set ${set} { type ipv4_addr; flags dynamic; size 65535; }
    ${chain(set, [
      `type filter hook ${hook} priority 300`,
      `${device} "${link}" ip ${field} != { ${skipped.join()} } update @${set} { ip ${field} counter }`,
    ])}`;
  return `table ip skep_traffic {
    ${count('sent', 'output', 'oifname', 'daddr')}
    ${count('received', 'input', 'iifname', 'saddr')}
  }`;
}

export const queueRule = (link: string): string =>
  `*raw\n-A PREROUTING -i ${link} -m mark ! --mark 0 -j NFQUEUE --queue-num 1\nCOMMIT`;

/**
 * Maps and filters like a NAT router with one host behind it (RFC 4787). The node keeps its public address.
 * All kinds admit replies. The two cones also admit packets for ports from which the node has sent.
 */
export function natRules(link: string, kind: NatKind): string {
  const port = (end: string) => `meta l4proto . th ${end}`;
  const admitted: Partial<Record<NatKind, string>> = {
    'full-cone': `${port('dport')} @opened accept`,
    restricted: `${port('dport')} . ip saddr @contacted accept`,
  };
  const expiring = 'flags dynamic, timeout; timeout 2m; size 65535;';
  return `table ip skep_nat {
    set opened { type inet_proto . inet_service; ${expiring} }
    set contacted { type inet_proto . inet_service . ipv4_addr; ${expiring} }
    ${chain('learn', [
      'type filter hook postrouting priority 110',
      `oifname "${link}" meta l4proto { tcp, udp } update @opened { ${port('sport')} } update @contacted { ${port('sport')} . ip daddr }`,
    ])}
    ${chain('admit', [
      'type filter hook input priority 0; policy drop',
      `iifname != "${link}" accept`,
      // On AWS, the instance shares the node's address, and must still receive pause faults.
      `tcp dport ${FREEZER_PORT} accept`,
      'ct state established, related accept',
      admitted[kind],
    ])}
    ${kind === 'symmetric' ? chain('rewrite', ['type nat hook postrouting priority 100', `oifname "${link}" masquerade fully-random`]) : ''}
  }`;
}

/** Gives the node's NAT a public address that differs from the node's own, and empties its lists of open ports. */
export function publicAddressRules(link: string, kind: NatKind, own: string, outside: string): string {
  const ports = kind === 'symmetric' ? 'fully-random' : '';
  // The first NAT rule for a connection wins, so `outgoing` comes before the chain `rewrite` of `natRules`.
  return `table ip skep_public
  delete table ip skep_public
  table ip skep_public {
    ${chain('incoming', ['type nat hook prerouting priority -100', `ip daddr ${outside} dnat to ${own}`])}
    ${chain('outgoing', ['type nat hook postrouting priority 90', `oifname "${link}" snat to ${outside} ${ports}`])}
    ${chain('unmapped', ['type filter hook postrouting priority 105', `oifname "${link}" ip saddr ${own} drop`])}
  }
  flush set ip skep_nat opened
  flush set ip skep_nat contacted`;
}

/**
 * Makes the node silent. The kernel keeps the connections of a killed process, and would close them properly when the
 * power is back. So each of them gets a local reset, which ends it without a packet to the other side.
 */
export function powerOffRules(link: string): string {
  return `table ip skep_power {
    ${chain('incoming', ['type filter hook prerouting priority -320', `iifname "${link}" drop`])}
    ${chain('outgoing', [
      'type filter hook output priority 0',
      `oifname != "${link}" accept`,
      'tcp flags & fin == fin reject with tcp reset',
      // Only a socket that a process still holds has a user. That process must not see a reset.
      'meta skuid >= 0 drop',
      'meta l4proto tcp reject with tcp reset',
      'drop',
    ])}
  }`;
}

export const POWER_ON_RULES = 'delete table ip skep_power';

function chain(name: string, rules: readonly unknown[]): string {
  return `chain ${name} { ${rules.flatMap((rule) => (rule ? `${rule};` : [])).join(' ')} }`;
}
