import type { CloudWatchLogsClient, GetLogEventsCommand } from '@aws-sdk/client-cloudwatch-logs';
import {
  BatchGetBuildsCommand,
  type Build,
  type CodeBuildClient,
  ListBuildsForProjectCommand,
  type StartBuildCommand,
} from '@aws-sdk/client-codebuild';
import { type DescribeImagesCommand, type ECRClient, ImageNotFoundException } from '@aws-sdk/client-ecr';
import { createVirtualHost } from '@skep/control-api/testing';
import { describe, expect, it } from 'vitest';
import { ImageBuilds } from './build.ts';

const REPOSITORY = '123456789012.dkr.ecr.eu-north-1.amazonaws.com/skep/nodes';
const IMAGE = `${REPOSITORY}@sha256:1`;

/** Fake CodeBuild and ECR for one project. Builds finish as virtual time advances. */
function world(
  outcome: { status: Build['buildStatus']; afterMs: number; pushes: boolean } = {
    status: 'SUCCEEDED',
    afterMs: 60_000,
    pushes: true,
  },
) {
  const virtual = createVirtualHost();
  const { clock, compute } = virtual.host;
  const pushed = new Set<string>();
  const builds: Build[] = [];
  const tokens = new Map<string, Build>();
  const commands: string[] = [];
  function start({
    idempotencyToken,
    environmentVariablesOverride: [tag] = [],
  }: StartBuildCommand['input']): Build {
    const known = tokens.get(idempotencyToken!);
    if (known !== undefined) return known;
    const build: Build = {
      id: `skep:${builds.length + 1}`,
      buildStatus: 'IN_PROGRESS',
      currentPhase: 'BUILD',
      environment: {
        type: 'ARM_CONTAINER',
        image: 'i',
        computeType: 'BUILD_GENERAL1_SMALL',
        environmentVariables: [tag!],
      },
      logs: { groupName: '/skep/builds', streamName: `stream-${builds.length + 1}` },
    };
    tokens.set(idempotencyToken!, build);
    builds.unshift(build);
    clock.setTimer(outcome.afterMs, () => {
      build.buildStatus = outcome.status;
      if (outcome.status !== 'SUCCEEDED') {
        build.phases = [
          { phaseType: 'INSTALL', phaseStatus: 'SUCCEEDED' },
          {
            phaseType: 'BUILD',
            phaseStatus: 'FAILED',
            contexts: [{ message: 'exit status 1 of docker build' }],
          },
        ];
      }
      if (outcome.pushes) pushed.add(tag!.value!);
    });
    return build;
  }
  const codeBuild = {
    async send(command: unknown) {
      commands.push((command as object).constructor.name);
      if (command instanceof ListBuildsForProjectCommand) {
        if (command.input.sortOrder && builds.length > 100) throw new Error('Invalid sort order');
        return { ids: builds.slice(0, 100).map(({ id }) => id!) };
      }
      if (command instanceof BatchGetBuildsCommand) {
        return {
          builds: builds.filter(({ id }) => command.input.ids!.includes(id!)).map((build) => ({ ...build })),
        };
      }
      return { build: { ...start((command as StartBuildCommand).input) } };
    },
  } as unknown as CodeBuildClient;
  const ecr = {
    async send({ input: { repositoryName, imageIds } }: DescribeImagesCommand) {
      expect(repositoryName).toBe('skep/nodes');
      if (!pushed.has(imageIds![0]!.imageTag!))
        throw new ImageNotFoundException({ message: 'none', $metadata: {} });
      return { imageDetails: [{ imageDigest: 'sha256:1' }] };
    },
  } as unknown as ECRClient;
  const logs = {
    async send({ input: { logStreamName } }: GetLogEventsCommand) {
      return { events: [{ message: `${logStreamName}: no space left\n` }] };
    },
  } as unknown as CloudWatchLogsClient;
  const images = new ImageBuilds(
    { clock, compute, codeBuild, ecr, logs },
    { project: 'skep', repository: REPOSITORY },
  );
  return {
    images,
    pushed,
    builds,
    commands,
    advance: virtual.advance,
    async build(waitMs = 0, sourceHash = 'abc') {
      let isDone = false;
      const answer = images.build({ sourceHash, waitMs }).finally(() => {
        isDone = true;
      });
      while (!isDone) await virtual.advance(1_000);
      return answer;
    },
  };
}

describe('ImageBuilds', () => {
  it('skips the build if the image exists', async () => {
    const { build, pushed, commands } = world();
    pushed.add('abc');
    expect(await build()).toEqual({ state: 'built', image: IMAGE });
    expect(commands).toEqual([]);
  });

  it('builds an image, waits for it and returns its digest', async () => {
    const { build, builds } = world();
    expect(await build(120_000)).toEqual({
      state: 'built',
      image: IMAGE,
      buildId: 'skep:1',
      logGroup: '/skep/builds',
      logStream: 'stream-1',
    });
    expect(builds).toHaveLength(1);
  });

  it('shares a running build between concurrent and later requests', async () => {
    const { build, builds } = world();
    const [one, other] = await Promise.all([build(), build()]);
    expect(one).toMatchObject({ state: 'building', buildId: 'skep:1', logStream: 'stream-1' });
    expect(other).toEqual(one);
    expect(await build(3_000)).toMatchObject({ state: 'building', buildId: 'skep:1' });
    expect(await build(120_000)).toMatchObject({ state: 'built', image: IMAGE });
    expect(builds).toHaveLength(1);
  });

  it('starts a separate build for each source hash', async () => {
    const { build, builds } = world();
    await build(0, 'abc');
    await build(0, 'def');
    expect(builds.map(({ environment }) => environment!.environmentVariables)).toEqual([
      [{ name: 'SKEP_IMAGE_TAG', value: 'def', type: 'PLAINTEXT' }],
      [{ name: 'SKEP_IMAGE_TAG', value: 'abc', type: 'PLAINTEXT' }],
    ]);
  });

  it('reports why a build failed and builds again on the next request', async () => {
    const { build, builds } = world({ status: 'FAILED', afterMs: 5_000, pushes: false });
    const failed = await build(60_000);
    expect(failed).toMatchObject({
      state: 'failed',
      message:
        'the build skep:1 failed: status FAILED in phase BUILD; its log ends with: stream-1: no space left; exit status 1 of docker build; its log is /skep/builds',
    });
    expect(await build(60_000)).toMatchObject({ state: 'failed', buildId: 'skep:2' });
    expect(builds).toHaveLength(2);
  });

  it('finds the latest build of a source without starting one', async () => {
    const { build, builds, images } = world({ status: 'FAILED', afterMs: 5_000, pushes: false });
    expect(await images.find('abc')).toBeUndefined();
    await build(60_000);
    expect(await images.find('abc')).toMatchObject({ state: 'failed', buildId: 'skep:1' });
    await build();
    expect(await images.find('abc')).toMatchObject({ state: 'building', buildId: 'skep:2' });
    expect(await images.log('abc', undefined)).toEqual({ lines: ['stream-2: no space left'] });
    expect(builds).toHaveLength(2);
  });

  it('fails if a successful build pushed no image', async () => {
    const { build } = world({ status: 'SUCCEEDED', afterMs: 5_000, pushes: false });
    expect(await build(60_000)).toMatchObject({
      state: 'failed',
      message: expect.stringContaining('left no image in the repository'),
    });
  });
});

it('still builds and stops builds in a project that has had over 100', async () => {
  const { images } = world();
  for (let number = 1; number <= 102; number++) await images.build({ sourceHash: `${number}`, waitMs: 0 });
  await images.stop('other');
  expect(await images.find('102')).toMatchObject({ state: 'building' });
});
