/** Applies network conditions to every program in the node's network namespace. */
import type { Conditions, LinkConditions, PathConditions } from '@skep/host';
import {
  captureRules,
  countedHostsRules,
  counterRules,
  natRules,
  netemClass,
  POWER_ON_RULES,
  pathRules,
  powerOffRules,
  publicAddressRules,
  queueRule,
  rateLimit,
  redirect,
  sentPacketRules,
  skipSenderRule,
  vethDetour,
} from './rules.ts';
import type {
  Capture,
  Counters,
  DelayClass,
  KernelFacts,
  KernelTarget,
  Nat,
  NatKind,
  NetworkHelper,
  PacketCounter,
  PublicNetwork,
  ResetCounts,
  Tool,
} from './target.ts';

export interface KernelOptions {
  readonly system: Omit<KernelFacts, 'delay'>;
  /** The address with which the node starts. */
  readonly address: string;
  /** The network device that has the node's address. */
  readonly device: string;
  /** The kernel neither shapes nor counts the traffic with these addresses. */
  readonly exemptHosts: readonly string[];
  /** The conditions of paths apply only to these ranges, such as `10.0.0.4-10.0.0.254`. @default all addresses */
  readonly ranges?: readonly string[] | undefined;
  readonly nat?: Nat | undefined;
  readonly capture?: Capture | undefined;
}

/** The Internet's MTU. With larger packets, such as the 9,001 bytes of EC2, TCP suffers far less from loss. */
const MAX_MTU = 1_500;

/** IPv4 multicast is 224.0.0.0/4. */
const isMulticast = (host: string) => Number.parseInt(host, 10) >> 4 === 0xe;

/** The broadcast addresses in the output of `ip address show`. */
const broadcastsIn = (output: string) => output.match(/(?<=\bbrd )\d+(\.\d+){3}/g) ?? [];

/** The nodes that pass the same `system` share a kernel, so only the first ones must try it. */
const netemBySystem = new WeakMap<KernelOptions['system'], boolean>();

/** Lowers the MTU and sets up the NAT, if any. Call it before the node sends its first packet. */
export async function openKernelNetwork(
  helper: NetworkHelper,
  options: KernelOptions,
): Promise<KernelNetwork> {
  const { output } = await helper.ask({ tool: 'ip', input: `address show dev ${options.device}\n` });
  if (Number(/\bmtu (\d+)/.exec(output)![1]) > MAX_MTU)
    await helper.ask({ tool: 'ip', input: `link set dev ${options.device} mtu ${MAX_MTU}\n` });
  if (options.nat) await helper.ask({ tool: 'nft', input: `${natRules(options.device, options.nat)}\n` });
  // A node gets its own multicast and broadcast back through its device.
  const skipped = [...options.exemptHosts, options.address];
  await helper.ask({ tool: 'nft', input: `${counterRules(options.device, skipped, options.ranges)}\n` });
  if (options.capture) {
    await helper.ask({ capture: options.capture });
    await helper.ask({ tool: 'nft', input: `${captureRules(options.device, skipped)}\n` });
  }
  const hasNetem = netemBySystem.get(options.system) ?? (await canUseNetem(helper));
  netemBySystem.set(options.system, hasNetem);
  return new KernelNetwork(helper, options, hasNetem, broadcastsIn(output));
}

/** Tries netem and the modules that lead packets to it. */
async function canUseNetem(helper: NetworkHelper): Promise<boolean> {
  const forward =
    'table netdev skep_probe { chain probe { fwd to "lo"; }; }\ndelete table netdev skep_probe\n';
  return (
    (await succeeds(
      helper.ask({ tool: 'tc', input: 'qdisc add dev lo root netem\nqdisc del dev lo root\n' }),
    )) &&
    (await succeeds(helper.ask({ tool: 'nft', input: forward }))) &&
    (await succeeds(helper.ask({ tool: 'ip', input: 'link add probe type ifb\nlink del probe\n' })))
  );
}

const succeeds = (request: Promise<unknown>) =>
  request.then(
    () => true,
    () => false,
  );

class KernelNetwork implements KernelTarget {
  readonly facts: KernelFacts;
  readonly lost: Promise<Error>;
  readonly #helper: NetworkHelper;
  readonly #device: string;
  #exemptHosts: readonly string[];
  readonly #ranges: KernelOptions['ranges'];
  /** Classes are never removed, so that the packets in them still arrive after a fault has ended. */
  readonly #classes: DelayClass[] = [];
  /** Set behind a NAT, where a move changes only the public address. */
  readonly #nat: { readonly kind: NatKind; readonly ownAddress: string } | undefined;
  /** The address at which other nodes reach this one. */
  #address: string;
  /** The broadcast addresses of all subnets in which the node has been. */
  readonly #broadcasts: Set<string>;
  readonly #hasCapture: boolean;
  #public: PublicNetwork = { publicHosts: {}, openPorts: [] };
  /** The private address of each public one so far. The counters of a dead machine must stay with its node. */
  readonly #privateHosts = new Map<string, string>();
  #hasPower = true;
  #link: LinkConditions = {};
  #paths: readonly PathConditions[] = [];
  #tables: readonly string[] = [];
  #hasIngress = false;
  #isLossy = false;
  #work = Promise.resolve();
  readonly #firstFailure = Promise.withResolvers<Error>();

  constructor(
    helper: NetworkHelper,
    { system, address, device, exemptHosts, ranges, nat, capture }: KernelOptions,
    hasNetem: boolean,
    broadcasts: readonly string[],
  ) {
    this.#broadcasts = new Set(['255.255.255.255', ...broadcasts]);
    this.#hasCapture = capture !== undefined;
    this.#helper = helper;
    this.#address = address;
    this.#nat = nat && { kind: nat.kind, ownAddress: address };
    this.#device = device;
    this.#exemptHosts = exemptHosts;
    this.#ranges = ranges;
    this.lost = Promise.race([helper.lost, this.#firstFailure.promise]);
    this.facts = { ...system, delay: hasNetem ? 'netem' : 'nfqueue' };
  }

  setConditions({ link = {}, paths = [] }: Conditions): Promise<void> {
    return this.#inOrder(async () => {
      await this.#setLink(link);
      if (JSON.stringify(paths) !== JSON.stringify(this.#paths)) await this.#setPaths(paths);
    });
  }

  /** Stops the shaping of the traffic with these addresses too. */
  exempt(hosts: readonly string[]): Promise<void> {
    return this.#inOrder(async () => {
      const added = hosts.filter((host) => !this.#exemptHosts.includes(host));
      this.#exemptHosts = [...this.#exemptHosts, ...added];
      if (added.length > 0) await this.#setPaths(this.#paths);
    });
  }

  setPublicNetwork(network: PublicNetwork): Promise<void> {
    return this.#inOrder(async () => {
      if (JSON.stringify(network) === JSON.stringify(this.#public)) return;
      this.#public = network;
      for (const [host, publicHost] of Object.entries(network.publicHosts))
        this.#privateHosts.set(publicHost, host);
      const others = this.#publicHosts().filter((host) => host !== network.publicHosts[this.#address]);
      await this.#run('nft', countedHostsRules(others));
      await this.#setPaths(this.#paths);
    });
  }

  #publicHosts(): string[] {
    return [...new Set(Object.values(this.#public.publicHosts))];
  }

  async counters(): Promise<Counters> {
    const counters = await this.#inOrder(() => this.#helper.ask({ counters: true }));
    if (this.#privateHosts.size === 0) return counters;
    return { ...counters, sent: this.#byNode(counters.sent), received: this.#byNode(counters.received) };
  }

  /** Adds the bytes of each public address to those of its private one. */
  #byNode(bytes: Record<string, number>): Record<string, number> {
    const sums: Record<string, number> = {};
    for (const [host, count] of Object.entries(bytes)) {
      const node = this.#privateHosts.get(host) ?? host;
      sums[node] = (sums[node] ?? 0) + count;
    }
    return sums;
  }

  async countSent(id: string, paths: readonly PathConditions[]): Promise<PacketCounter> {
    const table = `ip skep_fault${id}`;
    const run = (input: string) => this.#inOrder(() => this.#run('nft', input));
    // A packet for a group has no address of a node, but the fault applies to it at its receivers.
    const toGroups = { ...paths.findLast(({ ports }) => ports), with: ['224.0.0.0/4', ...this.#broadcasts] };
    await run(
      sentPacketRules(table, this.#device, [
        { with: [...this.#exemptHosts, this.#address] },
        ...paths,
        toGroups,
      ]),
    );
    return {
      async read() {
        const { output } = await run(`list table ${table}`);
        return [...output.matchAll(/packets (\d+)/g)].reduce((sum, [, count]) => sum + Number(count), 0);
      },
      close: () => run(`delete table ${table}`),
    };
  }

  isMulticastOrBroadcast(host: string): boolean {
    return isMulticast(host) || this.#broadcasts.has(host);
  }

  setPower(hasPower: boolean): Promise<void> {
    return this.#inOrder(async () => {
      if (hasPower === this.#hasPower) return;
      this.#hasPower = hasPower;
      await this.#run('nft', hasPower ? POWER_ON_RULES : powerOffRules(this.#device));
    });
  }

  moveTo(address: string): Promise<void> {
    return this.#inOrder(async () => {
      const old = this.#address;
      this.#address = address;
      await this.#helper.ask({ reroute: [old, address] });
      if (this.#nat === undefined) {
        // The node's own multicast and broadcast will come back from the new address.
        await this.#run('nft', skipSenderRule('skep_traffic', address));
        if (this.#hasCapture) await this.#run('nft', skipSenderRule('skep_capture', address));
        // The new address comes first, because a device without any address loses its routes.
        const commands = [
          `address add ${address}/16 broadcast + noprefixroute dev ${this.#device}`,
          `address del ${old}/16 dev ${this.#device}`,
          `address show dev ${this.#device}`,
        ];
        const { output } = await this.#run('ip', commands.join('\n'));
        for (const broadcast of broadcastsIn(output)) this.#broadcasts.add(broadcast);
        await this.#setPaths(this.#paths);
      } else {
        await this.#run(
          'nft',
          publicAddressRules(this.#device, this.#nat.kind, this.#nat.ownAddress, address),
        );
        await this.#helper.ask({ forgetConnections: true });
      }
    });
  }

  async resetConnections(hosts: readonly string[]): Promise<ResetCounts> {
    const spared = [...this.#exemptHosts, this.#address, this.#nat?.ownAddress];
    const others = hosts.filter((host) => !spared.includes(host));
    const { reset = 0, left = 0 } = await this.#helper.ask({
      reset: [...others, ...others.flatMap((host) => this.#public.publicHosts[host] ?? [])],
    });
    return { reset, left };
  }

  /** After one failure, all later tasks fail too, because the state of the rules is unknown. */
  #inOrder<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#work.then(task);
    this.#work = result.then(() => undefined);
    this.#work.catch(this.#firstFailure.resolve);
    return result;
  }

  async #setLink(link: LinkConditions): Promise<void> {
    const { upBytesPerSecond: up, downBytesPerSecond: down } = link;
    if (up !== this.#link.upBytesPerSecond) await this.#run('tc', rateLimit(this.#device, up));
    if (down !== this.#link.downBytesPerSecond) {
      if (!this.#hasIngress) await this.#addIngress();
      this.#hasIngress = true;
      await this.#run('tc', rateLimit('ingress', down));
    }
    this.#link = link;
  }

  async #setPaths(paths: readonly PathConditions[]): Promise<void> {
    this.#paths = paths;
    const known = this.#classes.length;
    const tables = pathRules(
      this.#device,
      [{ with: [...this.#exemptHosts, this.#nat?.ownAddress ?? this.#address] }, ...paths],
      this.facts.delay === 'netem',
      (delay) => this.#idOf(delay),
      this.#ranges && [...this.#ranges, ...this.#publicHosts()],
      this.#public.openPorts,
    );
    if (this.#classes.length > known) await this.#addDelayClasses(known);
    // The kernel passes up to 64 kB as one packet, so one drop would lose dozens of segments.
    const isLossy = paths.some(({ lossRate }) => lossRate);
    if (isLossy !== this.#isLossy)
      await this.#run('ip', `link set ${this.#device} gso_max_segs ${isLossy ? 1 : 65_535}`);
    this.#isLossy = isLossy;
    // A fault does this for hundreds of nodes at once, so unchanged tables are skipped. The rest change in one step.
    const changed = tables.filter((table) => !this.#tables.includes(table));
    this.#tables = tables;
    if (changed.length > 0) await this.#run('nft', changed.join('\n'));
  }

  /** Numbers the delay classes from 1, and adds this one if it is new. */
  #idOf(delay: DelayClass): number {
    const isSame = ([delayMs, jitterMs]: DelayClass) => delayMs === delay[0] && jitterMs === delay[1];
    if (!this.#classes.some(isSame)) this.#classes.push(delay);
    return this.#classes.findIndex(isSame) + 1;
  }

  async #addDelayClasses(known: number): Promise<void> {
    if (this.facts.delay === 'nfqueue') {
      await this.#helper.ask({ delays: this.#classes });
      if (known === 0) await this.#run('iptables-restore', queueRule(this.#device));
      return;
    }
    if (known === 0) {
      await this.#addIfb('delay');
      await this.#run('tc', 'qdisc add dev delay root handle 1: htb');
    }
    const added = this.#classes.map((delay, at) => netemClass(at + 1, delay)).slice(known);
    await this.#run('tc', added.join('\n'));
  }

  /**
   * Sends incoming packets through the device `ingress`, which gives them a queue. A packet can pass only one ifb
   * device, and netem needs that one. A veth pair works too, but needs nft's `fwd`, which the kernel of WSL 2 lacks.
   */
  async #addIngress(): Promise<void> {
    const usesIfb = this.facts.delay !== 'netem' && (await succeeds(this.#addIfb('ingress')));
    if (usesIfb) {
      await this.#run('tc', redirect(this.#device, 'ingress', 'egress'));
      return;
    }
    const { output } = await this.#run('ip', `link show dev ${this.#device}`);
    const keepsMarks = this.facts.release.localeCompare('5.14', 'en', { numeric: true }) >= 0;
    const detour = vethDetour(this.#device, /link\/ether (\S+)/.exec(output)![1]!, keepsMarks);
    for (const tool of ['ip', 'tc', 'nft'] as const) await this.#run(tool, detour[tool]);
  }

  #addIfb(name: string): Promise<unknown> {
    return this.#run('ip', `link add ${name} up txqueuelen 1000 type ifb`);
  }

  #run(tool: Tool, input: string): Promise<{ output: string }> {
    return this.#helper.ask({ tool, input: `${input}\n` });
  }
}
