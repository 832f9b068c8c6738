import type { Address } from '@skep/host';
import { expect, test } from 'vitest';
import { SimWorld } from '../sim-world.ts';
import { Nat, type NatKind } from './nat.ts';

const PORT = 6881;
const friend = { ordinal: 1, port: 7000 };

/** Classifies a NAT as STUN does (RFC 3489, section 10.1), with two servers that have two ports each. */
async function classify(nat: NatKind, idleMs = 100): Promise<string> {
  const world = new SimWorld({ seed: 1, network: { latencyMs: 10 } });
  const client = world.createHost({ address: '10.0.0.1', nat });
  const [one, two] = [2, 3].map((at) => world.createHost({ address: `10.0.0.${at}` }));
  let received: Address | undefined;
  const bind = (host: typeof client, port: number) =>
    world.complete(host.net.bindUdp({ host: host.address, port }, (_, from) => (received = from)));
  const inside = await bind(client, PORT);
  const [server, otherPort, otherHost] = [await bind(one!, 1), await bind(one!, 2), await bind(two!, 1)];
  /** Returns the source that the receiver sees, or undefined if the datagram is dropped. */
  const send = async (from: typeof inside, to: Address, waitMs = 100) => {
    received = undefined;
    from.send(Uint8Array.of(1), to);
    await world.run({ untilMs: world.nowMs + waitMs });
    return received as Address | undefined;
  };
  if (await send(server, inside.local)) return 'none';
  const mapped = (await send(inside, server.local, idleMs))!;
  if (!(await send(server, mapped))) return 'expired';
  if (await send(otherHost, mapped)) return 'full-cone';
  if (await send(otherPort, mapped)) return 'restricted';
  return (await send(inside, otherHost.local))!.port === mapped.port ? 'port-restricted' : 'symmetric';
}

const kinds = ['full-cone', 'restricted', 'port-restricted', 'symmetric'] as const;

test.each(['none', ...kinds] as const)('a probe classifies the NAT %s', async (kind) => {
  expect(await classify(kind)).toBe(kind);
});

test.each(kinds)('an idle mapping of the NAT %s expires', async (kind) => {
  expect(await classify(kind, 130_000)).toBe('expired');
});

test.each(kinds)('the NAT %s opens only forwarded ports and the mapped port and protocol', (kind) => {
  const nat = new Nat({ kind, forwardedPorts: [80] });
  const mapped = nat.outbound('udp', PORT, friend, 0);
  expect(nat.inbound('udp', mapped, friend, 1)).toBe(PORT);
  expect(nat.inbound('udp', mapped + 1, friend, 1)).toBeUndefined();
  expect(nat.inbound('tcp', mapped, friend, 1)).toBeUndefined();
  expect(nat.inbound('tcp', 80, { ordinal: 2, port: 1 }, 1)).toBe(80);
});

test.each([
  ['udp', 120_000],
  ['tcp', 7_440_000],
] as const)('%s mappings expire %d ms after the last outbound packet', (protocol, lifetimeMs) => {
  const nat = new Nat({ kind: 'restricted' });
  nat.outbound(protocol, PORT, friend, 0);
  nat.outbound(protocol, PORT, friend, 50);
  expect(nat.inbound(protocol, PORT, friend, lifetimeMs + 49)).toBe(PORT);
  expect(nat.inbound(protocol, PORT, friend, lifetimeMs + 50)).toBeUndefined();
});

test('mappings expire correctly with thousands of peers', () => {
  const nat = new Nat({ kind: 'restricted', udpTimeoutMs: 100 });
  for (let ordinal = 0; ordinal < 5_000; ordinal++) nat.outbound('udp', PORT, { ordinal, port: 1 }, ordinal);
  expect(nat.inbound('udp', PORT, { ordinal: 4_950, port: 1 }, 5_000)).toBe(PORT);
  expect(nat.inbound('udp', PORT, { ordinal: 4_850, port: 1 }, 5_000)).toBeUndefined();
});
