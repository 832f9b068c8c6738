import { X509Certificate } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { serverIdentity } from './certificate.ts';

const seed = new Uint8Array(32).fill(7);
const NAME = 'control-api.bees.skep.internal';

describe('the certificate of a control API', () => {
  it('is identical for the same seed and name, and changes if either changes', async () => {
    expect(await serverIdentity(seed, NAME)).toEqual(await serverIdentity(seed.slice(), NAME));
    const { certificate } = await serverIdentity(seed, NAME);
    expect((await serverIdentity(new Uint8Array(32).fill(8), NAME)).certificate).not.toBe(certificate);
    expect((await serverIdentity(seed, 'other.internal')).certificate).not.toBe(certificate);
  });

  it.each([
    [NAME, `DNS:${NAME}`],
    [`${'a'.repeat(60)}.${'b'.repeat(60)}.internal`, `DNS:${'a'.repeat(60)}.${'b'.repeat(60)}.internal`],
    ['127.0.0.1', 'IP Address:127.0.0.1'],
    ['fd00::1:2', 'IP Address:FD00:0:0:0:0:0:1:2'],
  ])('for %s has the expected X.509 fields', async (asked, alternative) => {
    const { key, certificate } = await serverIdentity(seed, asked);
    const read = new X509Certificate(certificate);
    expect(read.subjectAltName).toBe(alternative);
    expect(read.subject).toBe(`CN=${asked.slice(0, 64)}`);
    expect(read.issuer).toBe(read.subject);
    expect(read.ca).toBe(false);
    expect(read.keyUsage).toEqual(['1.3.6.1.5.5.7.3.1']);
    expect(read.publicKey.asymmetricKeyDetails).toEqual({ namedCurve: 'prime256v1' });
    expect(read.verify(read.publicKey)).toBe(true);
    expect(read.validFrom).toBe('Jan  1 00:00:00 2020 GMT');
    expect(read.validTo).toBe('Dec 31 23:59:59 9999 GMT');
    expect(BigInt(`0x${read.serialNumber}`)).toBeGreaterThan(0n);
    expect(key).toMatch(/^-----BEGIN PRIVATE KEY-----/);
  });

  it('has a valid signature for any seed, also if a number starts with a zero byte', {
    tags: ['slow'],
    timeout: 60_000,
  }, async () => {
    for (let byte = 0; byte < 256; byte++) {
      const read = new X509Certificate(
        (await serverIdentity(new Uint8Array(32).fill(byte), NAME)).certificate,
      );
      expect(read.verify(read.publicKey), `seed ${byte}`).toBe(true);
    }
  });

  it('rejects a seed of the wrong length', async () => {
    await expect(serverIdentity(new Uint8Array(16), NAME)).rejects.toThrow(RangeError);
  });
});
