import { expect, it } from 'vitest';
import { fixedImageOf, obstacleOf, type Pod } from './status.ts';

const digest = `sha256:${'a'.repeat(64)}`;
const podWith = (container: object, status: object) =>
  ({
    spec: { containers: [{ name: 'agent', ...container }] },
    status: { containerStatuses: [{ name: 'agent', state: {}, ...status }] },
  }) as unknown as Pod;

it.each([
  [
    'a pulled image',
    'redis:7',
    'Always',
    `docker.io/library/redis@${digest}`,
    `docker.io/library/redis@${digest}`,
  ],
  ['an import without digests', 'app:dev', 'Never', digest, digest],
  [
    'an image that kind has loaded',
    'app:dev',
    'Never',
    `docker.io/library/import-2026-09-01@${digest}`,
    'app:dev',
  ],
  [
    'such an image with another policy',
    'app:dev',
    'IfNotPresent',
    `docker.io/library/import-2026-09-01@${digest}`,
    'app:dev',
  ],
  [
    'content with two names',
    'hub.example/prod/app:2',
    'Always',
    `hub.example/dev/app@${digest}`,
    `hub.example/prod/app@${digest}`,
  ],
  [
    'an image of cri-dockerd',
    'hub.example/app',
    'Always',
    `docker-pullable://hub.example/app@${digest}`,
    `hub.example/app@${digest}`,
  ],
])('pins %s under a name that a node can use', (_, image, imagePullPolicy, imageID, pin) => {
  expect(fixedImageOf(podWith({ image, imagePullPolicy }, { imageID }), 'agent')).toBe(pin);
});

it('names the cure if the registry has deleted a digest', () => {
  const waiting = {
    reason: 'ErrImagePull',
    message: `failed to resolve reference "app@${digest}": not found`,
  };
  expect(obstacleOf(podWith({}, { state: { waiting } }))).toContain('apply the spec again to follow its tag');
});
