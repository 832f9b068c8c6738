/** Turns network conditions and NAT into input for `tc` and `nft`. `link` is the node's network device. */
import type { PathConditions } from '@skep/host';
import type { DelayClass, Nat, NatKind, PublicNetwork } from './target.ts';

/** Max queueing delay of a link, similar to that of a home router. */
const QUEUE_MS = 100;
/** As in the ShapedHost, a reordered datagram waits for the path's delay a second time, and at least this long. */
const MIN_REORDER_DELAY_MS = 5;
/** The class `1:0` of `tc` as a number. Some versions of `nft` cannot read the colon in a chain. */
const FIRST_CLASS = 0x1_0000;

/** This lies far above the marks of the delay classes. */
const DETOUR_MARK = 0x4000_0000;

/** Uses `meta random`, because some kernels lack `numgen`. */
const withChance = (rate: number) => (rate < 1 ? `meta random < ${Math.floor(rate * 2 ** 32)}` : '');

export function rateLimit(device: string, bytesPerSecond: number | undefined): string {
  if (bytesPerSecond === undefined) return `qdisc del dev ${device} root`;
  // The bucket must last for one tick of the kernel's timer, which is at most 10 ms.
  const burstBytes = Math.max(16_384, Math.round(bytesPerSecond / 100));
  const rate = `rate ${Math.round(bytesPerSecond * 8)}bit burst ${burstBytes} latency ${QUEUE_MS}ms`;
  return `qdisc replace dev ${device} root handle 1: tbf ${rate}`;
}

/** Hands the packets that arrive at one device to another, which sends (`egress`) or receives (`ingress`) them. */
export const redirect = (from: string, to: string, direction: 'ingress' | 'egress'): string =>
  `qdisc replace dev ${from} clsact
  filter add dev ${from} ingress protocol ip u32 match u32 0 0 action mirred ${direction} redirect dev ${to}`;

/**
 * Sends incoming packets through the veth pair `ingress` and `limited`, and back to `link`. They return with the
 * type `other`, because `limited` has another hardware address. That keeps them from taking the detour twice. The
 * rules must not rewrite a packet, because new kernels forbid that in a user namespace.
 *
 * Multicast and broadcast keep their type, so they get a mark instead. Linux before 5.14 erases it on the way, and such
 * a packet would then circle forever. So they take the detour only if the kernel `keepsMarks`.
 */
export const vethDetour = (link: string, hardwareAddress: string, keepsMarks: boolean) => ({
  ip: 'link add limited up type veth peer name ingress\nlink set ingress up',
  tc: redirect('limited', link, 'ingress'),
  nft: `table netdev skep_detour {
    ${chain('incoming', [
      ...deviceHook(link, -10),
      'meta pkttype host fwd to "ingress"',
      `meta mark ${DETOUR_MARK} meta mark set 0 accept`,
      keepsMarks && `meta pkttype { multicast, broadcast } meta mark set ${DETOUR_MARK} fwd to "ingress"`,
      `ether daddr ${hardwareAddress} meta pkttype set host`,
    ])}
  }`,
});

const deviceHook = (link: string, priority: number) => [
  `type filter hook ingress device "${link}" priority ${priority}`,
  'meta protocol != ip accept',
];

/**
 * Skep's jitter only adds delay, while netem's varies it in both directions. The rate makes netem keep the
 * order of packets.
 */
export const netemClass = (id: number, [delayMs, jitterMs]: DelayClass): string =>
  `class add dev delay parent 1: classid 1:${id.toString(16)} htb rate 30gbit burst 8m cburst 8m quantum 65536
  qdisc add dev delay parent 1:${id.toString(16)} netem limit 100000 delay ${delayMs + jitterMs / 2}ms ${jitterMs / 2}ms rate 30gbit`;

/**
 * Returns three tables, each as input that replaces it. The receiver drops packets, because a drop at the sender gives
 * the program an error that no real network would. Both ends of a path get its conditions, so nothing is
 * missed. `idOf` numbers the delay classes from 1. No path applies to an address outside `ranges`, except at the
 * node's `openPorts`.
 *
 * The receiver also delays packets. A delay at the sender would take them out of the socket's buffer before the
 * rate limit. The program would then never block, and would overflow the link's queue.
 */
export function pathRules(
  link: string,
  paths: readonly PathConditions[],
  hasNetem: boolean,
  idOf: (delay: DelayClass) => number,
  ranges?: readonly string[],
  openPorts: PublicNetwork['openPorts'] = [],
): string[] {
  const enter = (delay: DelayClass) =>
    hasNetem
      ? `meta priority set ${FIRST_CLASS + idOf(delay)} fwd to "delay"`
      : `meta mark set ${idOf(delay)} accept`;
  const cutsAndDelays = ({ delayMs = 0, jitterMs = 0, reorderRate, cut }: PathConditions) => {
    const late: DelayClass = [delayMs + Math.max(MIN_REORDER_DELAY_MS, delayMs), jitterMs];
    return [
      cut && cut !== 'out' && 'drop',
      reorderRate && `meta l4proto udp ${withChance(reorderRate)} ${enter(late)}`,
      delayMs + jitterMs > 0 && enter([delayMs, jitterMs]),
    ];
  };
  const losses = ({ lossRate }: PathConditions) => [lossRate && `${withChance(lossRate)} drop`];
  const copies = ({ duplicateRate }: PathConditions) => [
    duplicateRate && `meta l4proto udp ${withChance(duplicateRate)} dup to ip daddr`,
  ];
  /** Replaces a table that has a chain for each path. The packet's address in `field` selects the chain. */
  const table = (
    name: string,
    hook: string[],
    field: string,
    rulesOf: (path: PathConditions) => unknown[],
  ) => {
    // A table without any rule stays the same when the paths change.
    const listed = paths.some((path) => rulesOf(path).some(Boolean)) ? paths : [];
    const choices = listed.flatMap((path, at) =>
      matchesOf(path, field).map((match) => `${match} goto path${at}`),
    );
    const ownPort = field === 'saddr' ? 'dport' : 'sport';
    const affected = [
      ranges ? `ip ${field} { ${ranges.join()} }` : '',
      ...openPorts.map(
        ({ protocol, first, last }) =>
          `${protocol} ${ownPort} ${first === last ? first : `${first}-${last}`}`,
      ),
    ];
    // Deleting a hook of the family ip would drop all packets that wait in the netfilter queue.
    const clear = name.startsWith('ip ') ? 'flush' : 'delete';
    return `table ${name}
    ${clear} table ${name}
    table ${name} {
      ${listed.map((path, at) => chain(`path${at}`, rulesOf(path))).join('\n')}
      ${chain('choose', choices)}
      ${chain('select', [...hook, ...affected.map((match) => `${match} goto choose`)])}
    }`;
  };
  // Incoming packets are dropped and delayed before the connection tracking of a NAT sees them.
  const incoming = ['type filter hook prerouting priority -310', `iifname != "${link}" accept`];
  const outgoing = ['type filter hook postrouting priority 200', `oifname != "${link}" accept`];
  return [
    // Only the family netdev can pass a packet to the device that has netem.
    hasNetem
      ? table('netdev skep_delay', deviceHook(link, 0), 'saddr', cutsAndDelays)
      : table('ip skep_delay', incoming, 'saddr', cutsAndDelays),
    table('ip skep_loss', incoming, 'saddr', losses),
    table('ip skep_copies', outgoing, 'daddr', copies),
  ];
}

/** A packet belongs to a path if one of these matches. `field` has the address of its other end. */
function matchesOf({ with: hosts, ports }: PathConditions, field: string): string[] {
  const ofHosts = hosts === 'any' ? '' : `ip ${field} { ${hosts.join()} }`;
  if (ports === undefined) return [ofHosts];
  return ['sport', 'dport'].map(
    (end) => `${ofHosts} meta l4proto { tcp, udp } th ${end} { ${ports.join()} }`,
  );
}

/** Counts the outgoing packets that a path with ports affects. The first path that matches a packet decides. */
export function sentPacketRules(table: string, link: string, paths: readonly PathConditions[]): string {
  const rules = paths.flatMap((path) => {
    const action = path.ports && path.cut !== 'in' ? 'counter accept' : 'accept';
    return matchesOf(path, 'daddr').map((match) => `${match} ${action}`);
  });
  return `table ${table} {
    ${chain('sent', ['type filter hook postrouting priority 190', `oifname != "${link}" accept`, ...rules])}
  }`;
}

/**
 * Counts bytes by address. An incoming packet counts only if no fault and no NAT has dropped it.
 * Sets have no `size`, because the kernel would allocate it at once. It limits them to 65,535 elements anyway, and forgets
 * none. Outsiders could fill them, so with `ranges` only nodes, multicast and broadcast count.
 */
export function counterRules(link: string, skipped: readonly string[], ranges?: readonly string[]): string {
  const count = (set: string, hook: string, device: string, field: string) =>
    `set ${set} { type ipv4_addr; flags dynamic; }
    ${chain(set, [
      `type filter hook ${hook} priority 300`,
      ranges && `ip ${field} != { ${ranges.join()}, 224.0.0.0/3 } ip ${field} != @public_hosts accept`,
      `${device} "${link}" ip ${field} != { ${skipped.join()} } update @${set} { ip ${field} counter }`,
    ])}`;
  return `table ip skep_traffic {
    set public_hosts { type ipv4_addr; }
    ${count('sent', 'output', 'oifname', 'daddr')}
    ${count('received', 'input', 'iifname', 'saddr')}
  }`;
}

/** Makes the table of `counterRules` count the traffic with these addresses too, in place of the earlier ones. */
export function countedHostsRules(hosts: readonly string[]): string {
  const add = hosts.length > 0 ? `\nadd element ip skep_traffic public_hosts { ${hosts.join()} }` : '';
  return `flush set ip skep_traffic public_hosts${add}`;
}

/** Logs the same packets that `counterRules` count. skep-network-helper/capture.py receives them. */
export function captureRules(link: string, skipped: readonly string[]): string {
  const log = (name: string, hook: string, device: string, field: string) =>
    chain(name, [
      `type filter hook ${hook} priority 300`,
      `${device} "${link}" ip ${field} != { ${skipped.join()} } log group 1`,
    ]);
  return `table ip skep_capture {
    ${log('sent', 'output', 'oifname', 'daddr')}
    ${log('received', 'input', 'iifname', 'saddr')}
  }`;
}

/** Makes the table of `counterRules` or `captureRules` also skip the packets from this address. */
export const skipSenderRule = (table: 'skep_traffic' | 'skep_capture', address: string): string =>
  `insert rule ip ${table} received ip saddr ${address} accept`;

export const queueRule = (link: string): string =>
  `*raw\n-A PREROUTING -i ${link} -m mark ! --mark 0 -j NFQUEUE --queue-num 1\nCOMMIT`;

/**
 * Maps and filters like a NAT router with one host behind it (RFC 4787). The node keeps its public address.
 * All kinds admit replies. The two cones also admit packets for ports from which the node has sent.
 */
export function natRules(link: string, { kind, openPort }: Nat): string {
  const port = (end: string) => `meta l4proto . th ${end}`;
  const admitted: Partial<Record<NatKind, string>> = {
    'full-cone': `${port('dport')} @opened accept`,
    restricted: `${port('dport')} . ip saddr @contacted accept`,
  };
  const expiring = 'flags dynamic, timeout; timeout 2m;';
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
      `tcp dport ${openPort} accept`,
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
