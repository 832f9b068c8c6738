import type { ApiClient } from '@skep/contract';
import type { Host } from '@skep/host';
import { expect, it } from 'vitest';
import { StudyService } from './study-service.ts';

it('a control API without the simulator and the scenarios refuses `sim` and lists nothing', async () => {
  const service = new StudyService(
    { host: {} as Host, api: {} as ApiClient },
    { runner: 'docker', version: '1', directory: '/missing', scenarios: '/missing', onError: () => {} },
  );
  await expect(service.createStudy({ scenario: '', seed: '1', runner: 'sim' })).rejects.toThrow(
    'This control API has no simulator. Set `runner` to docker.',
  );
  expect(await service.scenarios()).toEqual([]);
});
