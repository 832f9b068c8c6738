/** The README's etcd changes its size on an emulated account (see README.md). */
import { it } from 'vitest';
import { expectEtcdToGrowAndShrink } from '../cli/quorum.ts';
import { STEP_MS, useAccount } from './open-account.ts';
import { etcdImage } from './redis-image.ts';

const { skep, deploy } = useAccount(() => {});

it('etcd goes 3, 5, 3 under a workload', { timeout: STEP_MS }, () =>
  expectEtcdToGrowAndShrink({ skep, deploy, image: etcdImage() }),
);
