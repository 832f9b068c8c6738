import { ClusterSpec, type resolveGroups } from '@skep/contract';
import { expect, expectTypeOf, it } from 'vitest';
import { serving } from '../../testing/serving-cluster.ts';
import { put } from './decision.ts';
import { currentGroups, groupOf, policyOf, templateOf } from './groups.ts';

/** A cluster whose slots have version 1, and whose latest spec has these groups. */
function updating(groups: object) {
  const state = serving({ peers: 0, groups: { db: { command: 'old', stopGracePeriodMs: 1_000 } } });
  const spec = ClusterSpec.parse({ name: 'bees', bootstrap: 3, groups });
  state.apply(put.earlierSpec(1, state.about.spec));
  state.apply(put.about({ ...state.about, spec, specVersion: 2 }));
  return { state, slot: state.slots.get('db-1')! };
}

it('gives a slot the template of its own version, and the policy of the latest one', () => {
  const { state, slot } = updating({ db: { command: 'new', stopGracePeriodMs: 2_000 } });
  expect(templateOf(state, slot).program.command).toBe('old');
  expect(policyOf(state, slot).stopGracePeriodMs).toBe(2_000);
});

it('keeps the policy of a group that has left the spec', () => {
  const { state, slot } = updating({ web: { command: 'web' } });
  expect(policyOf(state, slot).stopGracePeriodMs).toBe(1_000);
});

// The compiler checks this test.
it('offers no setting from the wrong version of the spec', () => {
  const { state, slot } = updating({ db: { command: 'new' } });
  const { spec } = state.about;
  const db = spec.groups!.db!;
  expectTypeOf(spec).not.toHaveProperty('uploadBytesPerSecond');
  expectTypeOf(spec).not.toHaveProperty('packs');
  expectTypeOf(spec).not.toHaveProperty('placement');
  expectTypeOf(spec).not.toExtend<Parameters<typeof resolveGroups>[0]>();
  expectTypeOf(db).not.toHaveProperty('env');
  expectTypeOf(db).not.toHaveProperty('secrets');
  expectTypeOf(db.command).toBeUnknown();
  expectTypeOf(groupOf(state, slot)).not.toHaveProperty('template');
  expectTypeOf(currentGroups(state.about).get('db')!).not.toHaveProperty('template');
  expectTypeOf(templateOf(state, slot)).not.toHaveProperty('policy');
  expectTypeOf(templateOf(state, slot).program.ready).not.toExtend<{ withinMs: number } | undefined>();
});
