/**
 * Derives a deployment's secrets and TLS identity from one seed. Only the seed is stored, and a control API
 * on a new instance gets the same identity. Each value has its own HKDF label (RFC 5869), so one value
 * reveals nothing about the others.
 */
import { hkdfSync } from 'node:crypto';
import type { ServerIdentity } from '@skep/host';
import { SEED_BYTES, serverIdentity } from './certificate.ts';

export interface Identity {
  readonly masterSecret: Uint8Array;
  readonly viewerToken: string;
  readonly server: ServerIdentity;
}

const SECRET_BYTES = 32;

/** `name` is the host name that agents use to reach the control API. */
export async function identityOf(seed: string, name: string): Promise<Identity> {
  const derive = (label: string, length: number) =>
    new Uint8Array(hkdfSync('sha256', seed, 'skep', label, length));
  return {
    masterSecret: derive('master secret', SECRET_BYTES),
    viewerToken: Buffer.from(derive('viewer token', SECRET_BYTES)).toString('hex'),
    server: await serverIdentity(derive('server key', SEED_BYTES), name),
  };
}
