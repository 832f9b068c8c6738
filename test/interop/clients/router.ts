/**
 * Builds a home network from three network namespaces: `home`, a router with NAT and miniupnpd, and `internet`.
 * None of them has a link to this computer's own network, so they can use public addresses.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

export const addresses = { home: '192.168.77.2', lan: '192.168.77.1', wan: '11.0.0.1', internet: '11.0.0.2' };

/**
 * miniupnpd adds its rules to the three empty chains. `home` may call only port 6969, so that a connection
 * between peers must come through a mapping.
 */
const firewall = (extraRule: string) => `
table inet filter {
  chain miniupnpd {}
  chain prerouting_miniupnpd {}
  chain postrouting_miniupnpd {}
  chain input { type filter hook input priority 0; ${extraRule}
  }
  chain forward { type filter hook forward priority 0; iifname "lan" ct state new th dport != 6969 drop; }
  chain prerouting { type nat hook prerouting priority -100; jump prerouting_miniupnpd; }
  chain postrouting { type nat hook postrouting priority 100; jump postrouting_miniupnpd; oifname "wan" masquerade; }
}`;

export interface RouterOptions {
  /** Lines of miniupnpd.conf. */
  readonly settings: readonly string[];
  /** An nftables rule for packets to the router itself. */
  readonly inputRule?: string;
}

/** The namespaces have no names, and vanish with their processes. */
export async function startRouter(directory: string, { settings, inputRule = '' }: RouterOptions) {
  const holders = [0, 1, 2].map(() => spawn('unshare', ['--net', 'sh', '-c', 'echo; read _']));
  await Promise.all(holders.map(({ stdout }) => once(stdout, 'data')));
  const [home, router, internet] = holders.map(({ pid }) => ({
    pid,
    prefix: ['nsenter', `--net=/proc/${pid}/ns/net`],
    run: (script: string, input = '') =>
      execFileSync('nsenter', [`--net=/proc/${pid}/ns/net`, 'sh', '-ec', script], {
        input,
        encoding: 'utf8',
      }),
  }));
  const up = (link: string, address: string) =>
    `ip address add ${address}/24 dev ${link}; ip link set ${link} up; ip link set lo up`;
  router!.run(
    `ip link add lan type veth peer name eth0 netns ${home!.pid}; ${up('lan', addresses.lan)}
    ip link add wan type veth peer name eth0 netns ${internet!.pid}; ${up('wan', addresses.wan)}
    echo 1 > /proc/sys/net/ipv4/ip_forward; cat | nft -f -`,
    firewall(inputRule),
  );
  home!.run(`${up('eth0', addresses.home)}; ip route add default via ${addresses.lan}`);
  internet!.run(up('eth0', addresses.internet));
  const file = join(directory, 'miniupnpd.conf');
  const common = ['ext_ifname=wan', 'listening_ip=lan', 'uuid=00000000-0000-4000-8000-000000000001'];
  writeFileSync(file, `${[...common, 'secure_mode=yes', ...settings].join('\n')}\n`);
  const args = [router!.prefix[1]!, 'miniupnpd', '-d', '-f', file, '-P', join(directory, 'miniupnpd.pid')];
  const daemon = spawn('nsenter', args, { stdio: ['ignore', 'ignore', 'pipe'] });
  let log = '';
  daemon.stderr.setEncoding('utf8').on('data', (text) => {
    log += text;
  });
  return {
    /** Command prefixes that run a program in a namespace. */
    home: home!.prefix,
    internet: internet!.prefix,
    log: () => log,
    /** The number of ports that the router forwards. */
    countMappings: () =>
      router!.run('nft list chain inet filter prerouting_miniupnpd').split('dnat').length - 1,
    close(): void {
      for (const child of [daemon, ...holders]) child.kill('SIGKILL');
    },
  };
}
