/**
 * The instance metadata service, IMDSv2 only. MiniStack returns the same metadata for all instances and has
 * no user data.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instancedata-data-categories.html
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instance-metadata-v2-how-it-works.html
 */
import { randomBytes } from 'node:crypto';
import type { Instance } from './instances.ts';

export interface MetadataRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
}

export interface MetadataResponse {
  readonly status: number;
  readonly body: string;
}

export interface MetadataOptions {
  readonly region: string;
  readonly account: string;
  readonly nowMs: () => number;
}

const TOKEN_HEADER = 'x-aws-ec2-metadata-token';
const TTL_HEADER = 'x-aws-ec2-metadata-token-ttl-seconds';
const MAX_TTL_SECONDS = 21_600;
const CREDENTIALS_LIFE_MS = 6 * 3_600_000;
const TOKEN_BYTES = 42;

const badRequest: MetadataResponse = { status: 400, body: '' };
const unauthorized: MetadataResponse = { status: 401, body: '' };
const forbidden: MetadataResponse = { status: 403, body: '' };
const notFound: MetadataResponse = { status: 404, body: '' };
const notAllowed: MetadataResponse = { status: 405, body: '' };

interface Session {
  readonly instanceId: string;
  readonly endsAtMs: number;
}

export class Metadata {
  readonly #options: MetadataOptions;
  readonly #sessions = new Map<string, Session>();

  constructor(options: MetadataOptions) {
    this.#options = options;
  }

  answer(instance: Instance, { method, path, headers }: MetadataRequest): MetadataResponse {
    if (path === '/latest/api/token') return method === 'PUT' ? this.#begin(instance, headers) : notAllowed;
    if (method !== 'GET') return notAllowed;
    const session = this.#sessions.get(String(headers[TOKEN_HEADER]));
    const isGood = session?.instanceId === instance.instanceId && this.#options.nowMs() < session.endsAtMs;
    if (!isGood) return unauthorized;
    const found = this.#categories(instance)[path.replace(/(?<=.)\/$/, '')];
    return found === undefined ? notFound : { status: 200, body: found };
  }

  /** Issues a session token. Like EC2, rejects forwarded requests, which could come from an open proxy. */
  #begin(instance: Instance, headers: MetadataRequest['headers']): MetadataResponse {
    if (headers['x-forwarded-for'] !== undefined) return forbidden;
    const ttlSeconds = Number(headers[TTL_HEADER]);
    if (!(ttlSeconds >= 1 && ttlSeconds <= MAX_TTL_SECONDS)) return badRequest;
    const token = randomBytes(TOKEN_BYTES).toString('base64url');
    const endsAtMs = this.#options.nowMs() + ttlSeconds * 1_000;
    this.#sessions.set(token, { instanceId: instance.instanceId, endsAtMs });
    return { status: 200, body: token };
  }

  #categories({
    instanceId,
    launch,
    subnet,
    address,
    publicAddress,
  }: Instance): Readonly<Record<string, string | undefined>> {
    const { region, account } = this.#options;
    const { instanceProfile, userData } = launch;
    return {
      '/latest/user-data':
        userData === undefined ? undefined : Buffer.from(userData, 'base64').toString('utf8'),
      '/latest/meta-data/instance-id': instanceId,
      '/latest/meta-data/ami-id': launch.imageId,
      '/latest/meta-data/instance-type': launch.instanceType,
      '/latest/meta-data/local-ipv4': address,
      '/latest/meta-data/public-ipv4': publicAddress,
      '/latest/meta-data/placement/availability-zone': subnet.zone,
      '/latest/meta-data/placement/region': region,
      '/latest/dynamic/instance-identity/document': JSON.stringify({
        instanceId,
        region,
        accountId: account,
        availabilityZone: subnet.zone,
        imageId: launch.imageId,
        instanceType: launch.instanceType,
        privateIp: address,
        version: '2017-09-30',
      }),
      '/latest/meta-data/iam/security-credentials': instanceProfile,
      ...(instanceProfile === undefined
        ? {}
        : { [`/latest/meta-data/iam/security-credentials/${instanceProfile}`]: this.#credentials() }),
    };
  }

  /** Returns dummy credentials, which work because MiniStack does not check them. */
  #credentials(): string {
    const nowMs = this.#options.nowMs();
    return JSON.stringify({
      Code: 'Success',
      Type: 'AWS-HMAC',
      LastUpdated: new Date(nowMs).toISOString(),
      Expiration: new Date(nowMs + CREDENTIALS_LIFE_MS).toISOString(),
      AccessKeyId: 'ASIAEMULATEDINSTANCE',
      SecretAccessKey: 'of-the-instance',
      Token: 'of-the-instance',
    });
  }
}
