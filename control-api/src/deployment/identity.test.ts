import { expect, it } from 'vitest';
import { identityOf } from './identity.ts';

const seed = 's'.repeat(64);

it('derives distinct secrets that are determined by the seed', async () => {
  const identity = await identityOf(seed, 'control-api.internal');
  expect(await identityOf(seed, 'control-api.internal')).toEqual(identity);
  expect(identity.masterSecret).toHaveLength(32);
  expect(identity.viewerToken).toMatch(/^[0-9a-f]{64}$/);
  expect(Buffer.from(identity.masterSecret).toString('hex')).not.toBe(identity.viewerToken);
  const other = await identityOf('t'.repeat(64), 'control-api.internal');
  expect(other.masterSecret).not.toEqual(identity.masterSecret);
  expect(other.viewerToken).not.toBe(identity.viewerToken);
  expect(other.server.certificate).not.toBe(identity.server.certificate);
});

it('keeps the secrets and the certificate of earlier versions', async () => {
  // Machines outlive the control API that launched them, so changing the derivation would lock them out.
  const identity = await identityOf(seed, 'control-api.internal');
  expect(Buffer.from(identity.masterSecret).toString('hex')).toMatchInlineSnapshot(
    `"0dda13c1fff1142a0ac38ab72044417109dbf1dcbb95c262a27c5319c7f90aba"`,
  );
  expect(identity.viewerToken).toMatchInlineSnapshot(
    `"19c12faa4a0c0e2e87494e562495cf5f7051c0337a459598f7f1c7f3055d4ff3"`,
  );
  expect(identity.server.certificate).toMatchInlineSnapshot(`
    "-----BEGIN CERTIFICATE-----
    MIIBkzCCATqgAwIBAgIQZU6FVyOIJjeP2ly+p/pDRzAKBggqhkjOPQQDAjAfMR0w
    GwYDVQQDDBRjb250cm9sLWFwaS5pbnRlcm5hbDAgFw0yMDAxMDEwMDAwMDBaGA85
    OTk5MTIzMTIzNTk1OVowHzEdMBsGA1UEAwwUY29udHJvbC1hcGkuaW50ZXJuYWww
    WTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAASKFa7Jy6SCky3hdjDx7l7vRyT2L26c
    yDbZFdTkmZ15/XnyPOTfiK6uttxK5vfmCDtlToVXI4gmN4/aXL6n+kNHo1YwVDAM
    BgNVHRMBAf8EAjAAMA4GA1UdDwEB/wQEAwIHgDATBgNVHSUEDDAKBggrBgEFBQcD
    ATAfBgNVHREEGDAWghRjb250cm9sLWFwaS5pbnRlcm5hbDAKBggqhkjOPQQDAgNH
    ADBEAiB/x5WygkBmuxrZ/wNNEloGPuLU2cS5dNWj/HCwOZCsBAIgGkObkHBB0Fck
    YmmoC8TSU4ZijrBpTqnkXp6lpmElDeM=
    -----END CERTIFICATE-----
    "
  `);
});
