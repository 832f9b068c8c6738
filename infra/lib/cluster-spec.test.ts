/** infra/ may not import the contract, so it has its own `ClusterSpec`. These tests compare the two. */
import { ClusterSpec as ContractSpec } from '@skep/contract';
import { describe, expect, it } from 'vitest';
import { ClusterSpec } from './cluster-spec.ts';

describe('ClusterSpec', () => {
  it('has the same fields as the contract', () => {
    expect(Object.keys(ClusterSpec.shape).sort()).toEqual(Object.keys(ContractSpec.shape).sort());
    expect(Object.keys(ClusterSpec.shape.placement.unwrap().shape).sort()).toEqual(
      Object.keys(ContractSpec.shape.placement.unwrap().shape).sort(),
    );
  });

  it.each([
    {},
    { bootstrap: 1, index: 2, peers: 10_000 },
    { placement: { instanceTypes: ['t4g.small'], zones: ['eu-central-1a'] } },
    { groups: { etcd: { image: 'etcd', nat: 'symmetric' } }, shaping: 'kernel' },
    { heal: ['bootstrap'], graceMs: 9_000, ephemeral: true },
  ])('accepts %j, as the contract does', (fields) => {
    const spec = { name: 'bees', ...fields };
    expect(ClusterSpec.parse(spec)).toEqual(spec);
    expect(ContractSpec.safeParse(spec).success).toBe(true);
  });

  it.each([
    { bootstrap: 0 },
    { bootstrap: 101 },
    { peers: -1 },
    { peers: 1.5 },
    { name: 'Bees' },
    { peer: 5 },
    { placement: { zones: [] } },
    { placement: { instances: ['t4g.small'] } },
  ])('rejects %j, as the contract does', (fields) => {
    const spec = { name: 'bees', ...fields };
    expect(ClusterSpec.safeParse(spec).success).toBe(false);
    expect(ContractSpec.safeParse(spec).success).toBe(false);
  });
});
