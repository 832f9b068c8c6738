/**
 * The state and secrets of a control API on AWS. Its instance holds only copies, so the instance can be
 * replaced. Environment variables:
 * - SKEP_TABLE: the DynamoDB table.
 * - SKEP_ADMIN_SECRET, SKEP_IDENTITY_SECRET: the names or ARNs of the two secrets.
 * - SKEP_NAME: the DNS name that machines use to reach the control API.
 * - SKEP_HOSTED_ZONE: the Route 53 zone in which the control API points that name at itself. If unset, the
 *   DNS record must be managed externally.
 */
import { Route53Client } from '@aws-sdk/client-route-53';
import { openDeployment } from '@skep/control-api/deployment';
import type { Host } from '@skep/host';
import { type Environment, required } from './environment.ts';
import type { Home } from './home.ts';
import { DEFAULT_METADATA_URL, updateDnsRecord } from './private-name.ts';

export async function openDeploymentHome(
  host: Host,
  env: Environment,
  onError: (message: string) => void,
): Promise<Home> {
  const table = required(env, 'SKEP_TABLE');
  const name = required(env, 'SKEP_NAME');
  const secrets = {
    admin: required(env, 'SKEP_ADMIN_SECRET'),
    identity: required(env, 'SKEP_IDENTITY_SECRET'),
  };
  const deployment = await openDeployment(host, { table, name, secrets, onError });
  const closing = new AbortController();
  const hostedZone = env.SKEP_HOSTED_ZONE;
  return {
    ...deployment,
    tls: { identity: deployment.server, name },
    isShared: true,
    tokenFiles: {},
    onListening() {
      if (hostedZone === undefined || hostedZone === '') return;
      const metadataUrl = env.AWS_EC2_METADATA_SERVICE_ENDPOINT ?? DEFAULT_METADATA_URL;
      const options = { hostedZone, name, metadataUrl, onError };
      void updateDnsRecord({ host, route53: new Route53Client() }, options, closing.signal);
    },
    async close() {
      closing.abort();
      await deployment.close();
    },
  };
}
