import type { FleetSettings, MachineOrder } from '@skep/contract';
import { expect, it } from 'vitest';
import { type Place, placeOf, withoutFleet } from './place.ts';

it('gives each attempt another zone first, and without a fleet tries every pool', () => {
  const fleet = {
    subnets: ['a', 'b'].map((zone) => ({ zone, subnetId: zone })),
    spotGroups: [] as string[],
  } as FleetSettings;
  const order = { config: { listen: {} }, choices: { instanceTypes: ['small', 'large'] } };
  const places = [1, 2, 3, 4].map(
    (attempt) =>
      placeOf({ ...order, machine: { slot: 'db-2', attempt } } as MachineOrder, {
        subnets: [],
        fleet,
      }) as Place,
  );
  expect(places.map(({ pools }) => pools[0]!.subnetId)).toEqual(['b', 'a', 'b', 'a']);
  const single = places.flatMap((place, at) => withoutFleet(place, at + 1).pools);
  expect(single.map((pool) => Object.values(pool).join(' '))).toEqual([
    'b small',
    'a small',
    'b large',
    'a large',
  ]);
});
