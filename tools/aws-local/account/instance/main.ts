/** Entry point of an emulated instance. Its output is the instance's console. */
import { execFileSync } from 'node:child_process';
import { runUserData } from './cloud-init.ts';
import { forwardDatagrams, forwardStreams } from './link-local.ts';
import { SESSION_AGENT_PORT, startSessionAgent } from './session-agent.ts';

const METADATA_ADDRESS = '169.254.169.254';
const RESOLVER_ADDRESS = '169.254.169.253';
const HTTP_PORT = 80;
const DNS_PORT = 53;

process.on('SIGTERM', () => process.exit(0));

await forwardStreams({ address: METADATA_ADDRESS, port: HTTP_PORT }, endpointIn('EMULATED_METADATA'));
await forwardDatagrams({ address: RESOLVER_ADDRESS, port: DNS_PORT }, endpointIn('EMULATED_RESOLVER'));
refuseUser(endpointIn('EMULATED_RESOLVER'));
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

function endpointIn(variable: string): { address: string; port: number } {
  const [address, port] = (process.env[variable] ?? '').split(':');
  if (!address || !port) throw new Error(`${variable} must be set to address:port`);
  return { address, port: Number(port) };
}
