/** Entry point of an emulated instance. Its output is the instance's console. */
import { execFileSync } from 'node:child_process';
import { get } from 'node:http';
import { createInterface } from 'node:readline';
import { runUserData } from './cloud-init.ts';
import { forwardDatagrams, forwardStreams } from './link-local.ts';
import { SESSION_AGENT_PORT, startSessionAgent } from './session-agent.ts';

const METADATA_ADDRESS = '169.254.169.254';
const RESOLVER_ADDRESS = '169.254.169.253';
const HTTP_PORT = 80;
const DNS_PORT = 53;
const RECONNECT_MS = 400;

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
function followFirewall({ address, port }: { address: string; port: number }): Promise<void> {
  return new Promise((resolve) => {
    function follow(): void {
      const request = get(`http://${address}:${port}/firewall`, (response) => {
        const lines = createInterface(response);
        lines.on('error', () => request.destroy());
        lines.on('line', (line) => {
          execFileSync('nft', [JSON.parse(line)]);
          resolve();
        });
      });
      // A fault may have reset the connection.
      request.on('error', () => undefined).once('close', () => setTimeout(follow, RECONNECT_MS));
    }
    follow();
  });
}

function endpointIn(variable: string): { address: string; port: number } {
  const [address, port] = (process.env[variable] ?? '').split(':');
  if (!address || !port) throw new Error(`${variable} must be set to address:port`);
  return { address, port: Number(port) };
}
