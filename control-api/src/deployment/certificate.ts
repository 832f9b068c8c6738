/**
 * The self-signed certificate that agents use to authenticate the control API. The same seed and name always
 * produce the same bytes. Machines can therefore receive the certificate before the server exists, and a new
 * server can take over. The key is P-256, because AWS's load balancers cannot connect to an Ed25519 key.
 */
import { createPrivateKey, createPublicKey, hkdfSync } from 'node:crypto';
import { isIP } from 'node:net';
import type { ServerIdentity } from '@skep/host';

export const SEED_BYTES = 32;
const SERIAL_BYTES = 16;
const KEY_SEED_BYTES = 48;
const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const notBefore = new Date('2020-01-01T00:00:00Z');
/** The date that RFC 5280 defines for certificates that do not expire. */
const notAfter = new Date('9999-12-31T23:59:59Z');

/** `seed` has `SEED_BYTES` bytes. `name` is the DNS name or IP address of the server. */
export async function serverIdentity(seed: Uint8Array, name: string): Promise<ServerIdentity> {
  if (seed.length !== SEED_BYTES)
    throw new RangeError(`The seed must have ${SEED_BYTES} bytes, but it has ${seed.length}.`);
  // Import the libraries on demand, because they are large and rarely needed. x509 requires this polyfill.
  await import('reflect-metadata');
  const x509 = await import('@peculiar/x509');
  const { p256 } = await import('@noble/curves/nist.js');
  const { secretKey } = p256.keygen(new Uint8Array(hkdfSync('sha256', seed, 'skep', 'key', KEY_SEED_BYTES)));
  const point = p256.getPublicKey(secretKey, false);
  const [d, x, y] = [secretKey, point.subarray(1, 33), point.subarray(33)].map((part) =>
    Buffer.from(part).toString('base64url'),
  );
  const key = createPrivateKey({ format: 'jwk', key: { kty: 'EC', crv: 'P-256', d, x, y } });
  const pkcs8 = key.export({ format: 'der', type: 'pkcs8' });
  const spki = createPublicKey(key).export({ format: 'der', type: 'spki' });
  const keys = {
    privateKey: await crypto.subtle.importKey('pkcs8', pkcs8, algorithm, false, ['sign']),
    publicKey: await crypto.subtle.importKey('spki', spki, algorithm, true, ['verify']),
  };
  const subtle = {
    exportKey: crypto.subtle.exportKey.bind(crypto.subtle),
    // Node's signatures are random, so each certificate would differ. These are deterministic (RFC 6979).
    sign: async (_algorithm: unknown, _key: unknown, data: ArrayBuffer) =>
      p256.sign(new Uint8Array(data), secretKey).slice().buffer,
  };
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    {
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
    },
    { subtle } as never,
  );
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
