/**
 * A closed internet in one container. Like a VPC's internet gateway, it translates between the private and the public address of
 * each instance, also for packets from one instance to another. It has two homes, each with a router and a computer behind that.
 * No route leads anywhere else.
 * https://docs.aws.amazon.com/vpc/latest/userguide/VPC_Internet_Gateway.html
 */
import type Docker from 'dockerode';
import { runIn } from './guests.ts';
import type { Instance } from './instances.ts';

/** The public address of each home's router. Both are reserved for examples (RFC 5737). */
export const homes = { home: '203.0.113.7', neighbour: '198.51.100.9' } as const;
export type Home = keyof typeof homes;

/** The ranges that guests reach through the container. */
export const internetRanges = ['198.18.0.0/15', ...Object.values(homes)];

export interface InternetOptions {
  /** The Docker network of the VPC, and the container's address in it. */
  readonly network: string;
  readonly address: string;
  readonly label: string;
  /** It must have `ip` and `nft`. */
  readonly image: string;
}

export interface Internet {
  /** The start of a command line that runs a program of this computer in a home. It needs root. */
  commandPrefix(home: Home): string[];
  /** Translates the addresses of these instances from now on. */
  translate(instances: readonly Instance[]): Promise<void>;
  stop(): Promise<void>;
}

/** The router lets the computer call anyone, and lets nobody call the computer. */
function homeScript(name: string, address: string): string {
  const provider = address.replace(/\d+$/, '1');
  return `ip netns add ${name}-router
ip netns add ${name}
ip link add ${name} up type veth peer name wan netns ${name}-router
ip address add ${provider}/24 dev ${name}
ip netns exec ${name}-router sh -ec '
  ip link set wan up; ip address add ${address}/24 dev wan; ip route add default via ${provider}
  ip link add lan up type veth peer name eth0 netns ${name}; ip address add 192.168.1.1/24 dev lan
  echo 1 >/proc/sys/net/ipv4/ip_forward
  nft "table ip router {
    chain outgoing { type nat hook postrouting priority 100; oifname wan masquerade; }
    chain incoming { type filter hook prerouting priority 0; iifname wan ct state new drop; }
  }"'
ip netns exec ${name} sh -ec '
  ip link set lo up; ip link set eth0 up; ip address add 192.168.1.2/24 dev eth0; ip route add default via 192.168.1.1'
`;
}

/** The translation keeps no state, so a new association ends the old connections of an instance. */
function translationRules(instances: readonly Instance[]): string {
  const incoming = instances.map(
    (each) => `ip daddr ${each.publicAddress} ip daddr set ${each.address} accept;`,
  );
  const outgoing = instances.map(
    (each) => `ip saddr ${each.address} ip saddr set ${each.publicAddress} accept;`,
  );
  const toHomes = `ip daddr { ${Object.values(homes).join()} } accept;`;
  return `table ip gateway; delete table ip gateway; table ip gateway {
    chain incoming { type filter hook prerouting priority -300; policy drop; ${incoming.join(' ')} ${toHomes} }
    chain outgoing { type filter hook postrouting priority 300; policy drop; iifname != eth0 accept; ${outgoing.join(' ')} }
  }`;
}

export async function startInternet(
  docker: Docker,
  { network, address, label, image }: InternetOptions,
): Promise<Internet> {
  const container = await docker.createContainer({
    name: `${label}-internet`,
    Image: image,
    Entrypoint: ['sleep', 'infinity'],
    Labels: { [label]: 'internet' },
    HostConfig: {
      NetworkMode: network,
      CapAdd: ['NET_ADMIN', 'SYS_ADMIN'],
      SecurityOpt: ['apparmor=unconfined'],
      ReadonlyPaths: [],
      // A packet between two instances leaves through the device at which it has arrived.
      Sysctls: { 'net.ipv4.ip_forward': '1', 'net.ipv4.conf.all.send_redirects': '0' },
    },
    NetworkingConfig: { EndpointsConfig: { [network]: { IPAMConfig: { IPv4Address: address } } } },
  });
  const stop = () => container.remove({ force: true, v: true });
  try {
    await container.start();
    const scripts = Object.entries(homes).map(([name, home]) => homeScript(name, home));
    const ofGateway = 'ip route del default\necho 0 >/proc/sys/net/ipv4/conf/eth0/send_redirects\n';
    await runIn(container, ['sh', '-ec', ofGateway + scripts.join('')]);
  } catch (error) {
    await stop();
    throw error;
  }
  const { Pid } = (await container.inspect()).State;
  let applied: string | undefined;
  return {
    // The home reaches only this closed network, and SKEP_OFFLINE would block its addresses.
    commandPrefix: (home) => [
      'nsenter',
      `--net=/proc/${Pid}/root/run/netns/${home}`,
      'env',
      'SKEP_OFFLINE=0',
      'no_proxy=*',
    ],
    async translate(instances) {
      const rules = translationRules(instances.filter(({ publicAddress }) => publicAddress !== undefined));
      if (rules === applied) return;
      await runIn(container, ['nft', rules]);
      applied = rules;
    },
    stop,
  };
}
