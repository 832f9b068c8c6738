/** Entry point of an emulated instance. Its output is the instance's console. */
import { execFileSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { runUserData } from './cloud-init.ts';
import { forwardDatagrams, forwardStreams } from './link-local.ts';
import { SESSION_AGENT_PORT, startSessionAgent } from './session-agent.ts';

const METADATA_ADDRESS = '169.254.169.254';
const RESOLVER_ADDRESS = '169.254.169.253';
const HTTP_PORT = 80;
const DNS_PORT = 53;
/** A new instance needs longer than this to boot, so the others admit it in time. */
const FIREWALL_EVERY_MS = 400;
const FIREWALL_TIMEOUT_MS = 10_000;

process.on('SIGTERM', () => process.exit(0));

await forwardStreams({ address: METADATA_ADDRESS, port: HTTP_PORT }, endpointIn('EMULATED_METADATA'));
await forwardDatagrams({ address: RESOLVER_ADDRESS, port: DNS_PORT }, endpointIn('EMULATED_RESOLVER'));
refuseUser(endpointIn('EMULATED_RESOLVER'));
routeToInternet();
await followFirewall(endpointIn('EMULATED_METADATA'));
await startSessionAgent();
await runUserData(`http://${METADATA_ADDRESS}`);

/** A user's computer cannot reach a real VPC. Here it has the same address as the resolver, whose answers must still arrive. */
function refuseUser({ address, port }: { address: string; port: number }): void {
  for (const match of [`tcp --syn ! --dport ${SESSION_AGENT_PORT}`, `udp ! --sport ${port}`])
    execFileSync(
      'iptables',
      `--append INPUT --source ${address} --protocol ${match} --jump REJECT`.split(' '),
    );
}

function routeToInternet(): void {
  const { EMULATED_INTERNET_RANGES = '', EMULATED_INTERNET_GATEWAY } = process.env;
  const routes = EMULATED_INTERNET_RANGES.split(',').map(
    (range) => `route add ${range} via ${EMULATED_INTERNET_GATEWAY}\n`,
  );
  execFileSync('ip', ['-batch', '-'], { input: routes.join('') });
}

/** Enforces the instance's security groups. Resolves once they apply, and then follows their changes. */
async function followFirewall({ address, port }: { address: string; port: number }): Promise<void> {
  let applied = '';
  async function update(): Promise<void> {
    const answer = await fetch(`http://${address}:${port}/firewall`, {
      signal: AbortSignal.timeout(FIREWALL_TIMEOUT_MS),
    });
    const rules = await answer.text();
    if (rules !== applied) execFileSync('nft', [rules]);
    applied = rules;
  }
  async function follow(): Promise<never> {
    for (;;) {
      await sleep(FIREWALL_EVERY_MS);
      // The instance's zone may have failed, or a fault may have cut it off.
      await update().catch(() => undefined);
    }
  }
  await update();
  void follow();
}

function endpointIn(variable: string): { address: string; port: number } {
  const [address, port] = (process.env[variable] ?? '').split(':');
  if (!address || !port) throw new Error(`${variable} must be set to address:port`);
  return { address, port: Number(port) };
}
