/**
 * The self-signed certificate that agents use to authenticate the control API. The same seed and name always
 * produce the same bytes. Machines can therefore receive the certificate before the server exists, and a new
 * server can take over. The key is P-256, because AWS's load balancers cannot connect to an Ed25519 key.
 */
import { createECDH, createPrivateKey, createPublicKey, hash, hkdfSync } from 'node:crypto';
import { isIP } from 'node:net';
import type { ServerIdentity } from '@skep/p2p-core/host';

export const SEED_BYTES = 32;
const SERIAL_BYTES = 16;
const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
/** The order of the curve P-256 (SEC 2, section 2.4.2). */
const ORDER = 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n;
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
  const secret = scalarOf(seed, 'key');
  const jwk = { kty: 'EC', crv: 'P-256', d: toBytes(secret), ...pointOf(secret) };
  const text = (part: 'd' | 'x' | 'y') => jwk[part].toString('base64url');
  const key = createPrivateKey({ format: 'jwk', key: { ...jwk, d: text('d'), x: text('x'), y: text('y') } });
  const pkcs8 = key.export({ format: 'der', type: 'pkcs8' });
  const spki = createPublicKey(key).export({ format: 'der', type: 'spki' });
  const keys = {
    privateKey: await crypto.subtle.importKey('pkcs8', pkcs8, algorithm, false, ['sign']),
    publicKey: await crypto.subtle.importKey('spki', spki, algorithm, true, ['verify']),
  };
  const subtle = {
    exportKey: crypto.subtle.exportKey.bind(crypto.subtle),
    sign: async (_algorithm: unknown, _key: unknown, data: ArrayBuffer) =>
      sign(seed, secret, new Uint8Array(data)),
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

/**
 * Signs with ECDSA (FIPS 186-5, section 6.4.1). Node would choose a random nonce, so each certificate would
 * differ. Like RFC 6979, this function derives the nonce from the secret and the message.
 */
function sign(seed: Uint8Array, secret: bigint, message: Uint8Array): ArrayBuffer {
  const digest = hash('sha256', message);
  const nonce = scalarOf(seed, `nonce ${digest}`);
  const r = toNumber(pointOf(nonce).x) % ORDER;
  // The order is prime, so the inverse of the nonce is its power to ORDER - 2.
  let inverse = 1n;
  for (const bit of (ORDER - 2n).toString(2)) inverse = (inverse ** 2n * (bit === '1' ? nonce : 1n)) % ORDER;
  const s = (inverse * (BigInt(`0x${digest}`) + r * secret)) % ORDER;
  return Uint8Array.from([...toBytes(r), ...toBytes(s)]).buffer;
}

/** Derives a number from 1 to ORDER - 1. The 16 extra bytes make the bias of the remainder negligible. */
function scalarOf(seed: Uint8Array, label: string): bigint {
  return (toNumber(Buffer.from(hkdfSync('sha256', seed, 'skep', label, 48))) % (ORDER - 1n)) + 1n;
}

/** Multiplies the curve's generator by `scalar`. */
function pointOf(scalar: bigint): { x: Buffer; y: Buffer } {
  const curve = createECDH('prime256v1');
  curve.setPrivateKey(toBytes(scalar));
  const point = curve.getPublicKey();
  return { x: point.subarray(1, 33), y: point.subarray(33) };
}

const toNumber = (bytes: Buffer) => BigInt(`0x${bytes.toString('hex')}`);
const toBytes = (number: bigint) => Buffer.from(number.toString(16).padStart(64, '0'), 'hex');

/** Derives a positive serial number from the key, in hexadecimal. */
function serialOf(publicKey: Uint8Array): string {
  const serial = Buffer.from(publicKey.subarray(-SERIAL_BYTES));
  serial[0] = (serial[0]! & 0x3f) | 0x40;
  return serial.toString('hex');
}
