/**
 * Machines on AWS find the control API through a DNS record in the deployment's private zone. The control API
 * points this record at its own instance.
 */
import { ChangeResourceRecordSetsCommand, type Route53Client } from '@aws-sdk/client-route-53';
import { addressFamily, type Host, HostError } from '@skep/host';
import { sleep } from '@skep/host/timing';

export interface PrivateNameComponents {
  readonly host: Pick<Host, 'clock' | 'http'>;
  readonly route53: Route53Client;
}

export interface PrivateNameOptions {
  readonly hostedZone: string;
  readonly name: string;
  /** Base URL of the instance metadata service. */
  readonly metadataUrl: string;
  readonly onError: (message: string) => void;
}

export const DEFAULT_METADATA_URL = 'http://169.254.169.254';

/** Limits how long machines keep using the old address after the control API is replaced. */
const TIME_TO_LIVE_SECONDS = 5;
const RETRY_MS = 5_000;
const METADATA_TIMEOUT_MS = 5_000;
const SESSION_SECONDS = 60;

/** Points the DNS record at this instance. Retries until it succeeds or `signal` is aborted. */
export async function updateDnsRecord(
  components: PrivateNameComponents,
  options: PrivateNameOptions,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      const address = await ownAddress(components.host.http, options.metadataUrl);
      await components.route53.send(upsert(options, address), { abortSignal: signal });
      return;
    } catch (error) {
      if (signal.aborted) return;
      options.onError(
        `cannot update the DNS record ${options.name}, so machines cannot report yet: ${String(error)}`,
      );
      await sleep(components.host.clock, RETRY_MS, signal).catch(() => undefined);
    }
  }
}

/**
 * Reads this instance's private IPv4 address from the metadata service (IMDSv2). Rejects with `HostError`.
 */
async function ownAddress({ fetch }: Host['http'], metadataUrl: string): Promise<string> {
  const request = async (path: string, method: string, headers: Record<string, string>): Promise<string> => {
    const response = await fetch(`${metadataUrl}${path}`, {
      method,
      headers,
      timeoutMs: METADATA_TIMEOUT_MS,
    });
    const text = await response.text();
    if (response.ok) return text.trim();
    throw new HostError('io', `the instance metadata service returned status ${response.status} for ${path}`);
  };
  const session = await request('/latest/api/token', 'PUT', {
    'x-aws-ec2-metadata-token-ttl-seconds': String(SESSION_SECONDS),
  });
  const address = await request('/latest/meta-data/local-ipv4', 'GET', {
    'x-aws-ec2-metadata-token': session,
  });
  if (addressFamily(address) === 4) return address;
  throw new HostError('io', `the instance metadata service returned an invalid IPv4 address: ${address}`);
}

function upsert({ hostedZone, name }: PrivateNameOptions, address: string): ChangeResourceRecordSetsCommand {
  return new ChangeResourceRecordSetsCommand({
    HostedZoneId: hostedZone,
    ChangeBatch: {
      Changes: [
        {
          Action: 'UPSERT',
          ResourceRecordSet: {
            Name: name,
            Type: 'A',
            TTL: TIME_TO_LIVE_SECONDS,
            ResourceRecords: [{ Value: address }],
          },
        },
      ],
    },
  });
}
