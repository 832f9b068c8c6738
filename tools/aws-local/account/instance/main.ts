/** Entry point of an emulated instance. Its output is the instance's console. */
import { runUserData } from './cloud-init.ts';
import { forwardDatagrams, forwardStreams } from './link-local.ts';
import { startSessionAgent } from './session-agent.ts';

const METADATA_ADDRESS = '169.254.169.254';
const RESOLVER_ADDRESS = '169.254.169.253';
const HTTP_PORT = 80;
const DNS_PORT = 53;

process.on('SIGTERM', () => process.exit(0));

await forwardStreams({ address: METADATA_ADDRESS, port: HTTP_PORT }, endpointIn('EMULATED_METADATA'));
await forwardDatagrams({ address: RESOLVER_ADDRESS, port: DNS_PORT }, endpointIn('EMULATED_RESOLVER'));
await startSessionAgent();
await runUserData(`http://${METADATA_ADDRESS}`);

function endpointIn(variable: string): { address: string; port: number } {
  const [address, port] = (process.env[variable] ?? '').split(':');
  if (!address || !port) throw new Error(`${variable} must be set to address:port`);
  return { address, port: Number(port) };
}
