/**
 * The self-signed certificate that agents use to authenticate the control API. Ed25519 signatures (RFC 8410)
 * are deterministic, so the same seed and name always produce the same bytes. Machines can therefore receive
 * the certificate before the server exists, and a new server can take over.
 */
import { createPrivateKey, createPublicKey } from 'node:crypto';
import { isIP } from 'node:net';
import type { ServerIdentity } from '@skep/p2p-core/host';

export const SEED_BYTES = 32;
const SERIAL_BYTES = 16;
/** Everything in a PKCS #8 file before the 32 bytes of an Ed25519 key (RFC 8410, section 7). */
const privateKeyHeader = Buffer.from('302e020100300506032b657004220420', 'hex');
const algorithm = { name: 'Ed25519' };
const notBefore = new Date('2020-01-01T00:00:00Z');
/** The date that RFC 5280 defines for certificates that do not expire. */
const notAfter = new Date('9999-12-31T23:59:59Z');

/** `seed` has `SEED_BYTES` bytes. `name` is the DNS name or IP address of the server. */
export async function serverIdentity(seed: Uint8Array, name: string): Promise<ServerIdentity> {
  if (seed.length !== SEED_BYTES)
    throw new RangeError(`The seed must have ${SEED_BYTES} bytes, but it has ${seed.length}.`);
  // Import the library on demand, because it is large and rarely needed. It requires this polyfill.
  await import('reflect-metadata');
  const x509 = await import('@peculiar/x509');
  const pkcs8 = Buffer.concat([privateKeyHeader, seed]);
  const key = createPrivateKey({ key: pkcs8, format: 'der', type: 'pkcs8' });
  const spki = createPublicKey(key).export({ format: 'der', type: 'spki' });
  const keys = {
    privateKey: await crypto.subtle.importKey('pkcs8', pkcs8, algorithm, false, ['sign']),
    publicKey: await crypto.subtle.importKey('spki', spki, algorithm, true, ['verify']),
  };
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: serialOf(spki),
    // A common name has at most 64 characters. Clients read the whole name from the alternative names.
    name: new x509.Name([{ CN: [{ utf8String: name.slice(0, 64) }] }]),
    notBefore,
    notAfter,
    signingAlgorithm: algorithm,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      new x509.SubjectAlternativeNameExtension([{ type: isIP(name) === 0 ? 'dns' : 'ip', value: name }]),
    ],
  });
  return {
    key: key.export({ format: 'pem', type: 'pkcs8' }) as string,
    certificate: `${certificate.toString('pem')}\n`,
  };
}

/** Derives a positive serial number from the key, in hexadecimal. */
function serialOf(publicKey: Uint8Array): string {
  const serial = Buffer.from(publicKey.subarray(-SERIAL_BYTES));
  serial[0] = (serial[0]! & 0x3f) | 0x40;
  return serial.toString('hex');
}
