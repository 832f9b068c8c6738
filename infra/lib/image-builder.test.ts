/** Checks the ECR repository, the CodeBuild project and the source asset. */
import { spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Match, Template } from 'aws-cdk-lib/assertions';
import { App, Stack } from 'aws-cdk-lib/core';
import { afterAll, describe, expect, it } from 'vitest';
import { newApp, skepStack } from '../testing/synthesis.ts';
import { readBuildSpec } from './build-project.ts';
import { deploymentLogs } from './deployment-logs.ts';
import { ImageBuilder, type ImageBuilderProps } from './image-builder.ts';

const scratch = mkdtempSync(join(tmpdir(), 'skep-source-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

function source(name: string, files: Record<string, string>): string {
  for (const [path, text] of Object.entries(files)) {
    const whole = join(scratch, name, path);
    mkdirSync(dirname(whole), { recursive: true });
    writeFileSync(whole, text);
  }
  return join(scratch, name);
}

const small = {
  '.dockerignore': '*\n!src\n',
  Dockerfile: 'FROM scratch\n',
  'src/a.ts': 'export const a = 1;\n',
  'notes.txt': 'not for the image\n',
};

function build(props: Omit<ImageBuilderProps, 'logGroup'>) {
  const app = newApp();
  const stack = new Stack(app, 'Test');
  const builder = new ImageBuilder(stack, 'Image', { ...props, logGroup: deploymentLogs(stack, 'Bees') });
  const template = Template.fromStack(stack);
  return { builder, template, assembly: app.synth().directory };
}

describe('an image builder', () => {
  const { template, assembly } = build({ source: source('plain', small) });

  it('scans images, makes tags immutable and keeps the newest 20', () => {
    template.hasResource('AWS::ECR::Repository', {
      Properties: {
        ImageScanningConfiguration: { ScanOnPush: true },
        ImageTagMutability: 'IMMUTABLE',
        EmptyOnDelete: true,
        LifecyclePolicy: { LifecyclePolicyText: Match.stringLikeRegexp('imageCountMoreThan.*20') },
      },
      DeletionPolicy: 'Delete',
    });
  });

  it('builds on x86_64 in privileged mode, within the Lambda timeout', () => {
    template.hasResourceProperties('AWS::CodeBuild::Project', {
      Environment: {
        Type: 'LINUX_CONTAINER',
        PrivilegedMode: true,
      },
      TimeoutInMinutes: 14,
    });
  });

  it('uploads only the Docker build context and the Dockerfile', () => {
    const uploaded = readdirSync(assembly, { withFileTypes: true })
      .filter((entry) => entry.isDirectory())
      .map(({ name }) => join(assembly, name))
      .find((path) => existsSync(join(path, 'Dockerfile')));
    expect(readdirSync(uploaded!).sort()).toEqual(['.dockerignore', 'Dockerfile', 'src']);
  });
});

describe('the source', () => {
  const hashOf = (name: string, files: Record<string, string>) =>
    build({ source: source(name, { ...small, ...files }) }).builder.sourceHash;
  const plain = hashOf('one', {});

  it('has a hash that depends only on the uploaded files', () => {
    expect(plain).toMatch(/^[0-9a-f]{64}$/);
    expect(hashOf('two', {})).toBe(plain);
    expect(hashOf('three', { 'notes.txt': 'other notes\n' })).toBe(plain);
    expect(hashOf('four', { 'src/a.ts': 'export const a = 2;\n' })).not.toBe(plain);
    expect(hashOf('five', { Dockerfile: 'FROM other\n' })).not.toBe(plain);
  });

  it('is rejected without a .dockerignore', () => {
    const bare = source('bare', { Dockerfile: 'FROM scratch\n' });
    expect(() => build({ source: bare })).toThrow('.dockerignore cannot be read');
  });
});

it('builds arm64 images on an arm64 machine', () => {
  build({ source: source('arm', small), architecture: 'arm64' }).template.hasResourceProperties(
    'AWS::CodeBuild::Project',
    { Environment: { Type: 'ARM_CONTAINER', Image: 'aws/codebuild/amazonlinux-aarch64-standard:3.0' } },
  );
});

it('sets every variable that the buildspec uses', () => {
  const { template } = build({ source: source('variables', small) });
  const [project] = Object.values(template.findResources('AWS::CodeBuild::Project'));
  const given = project!.Properties.Environment.EnvironmentVariables.map(
    ({ Name }: { Name: string }) => Name,
  );
  const used = new Set(JSON.stringify(readBuildSpec()).match(/SKEP_[A-Z_]+/g));
  expect([...used].sort()).toEqual(given.sort());
});

it('pulls the base image again if the registry limits the rate', () => {
  const { pre_build } = readBuildSpec().phases as Record<string, { commands: string[] }>;
  const fakes = `sleep() { :; }; pulls=0
    docker() { [ "$1" = pull ] || return 1; pulls=$((pulls + 1)); echo "pull $3"; [ $pulls = 3 ]; }`;
  const { status, stdout } = spawnSync('sh', ['-ec', `${fakes}\n${pre_build!.commands.at(-1)}`], {
    encoding: 'utf8',
    env: { ...process.env, SKEP_BASE_IMAGE: 'node' },
  });
  expect([status, stdout]).toEqual([0, 'pull node\n'.repeat(3)]);
});

it('localBuild makes Skep’s image an asset of the CDK, and needs no CodeBuild', { tags: ['slow'] }, () => {
  const stack = skepStack({ localBuild: true, baseImage: 'registry.example/node:24', architecture: 'arm64' });
  const template = Template.fromStack(stack);
  template.resourceCountIs('AWS::CodeBuild::Project', 0);
  const assets = JSON.parse(readFileSync(join(App.of(stack)!.outdir, 'Skep.assets.json'), 'utf8'));
  const source = {
    platform: 'linux/arm64',
    dockerBuildArgs: { BASE_IMAGE: 'registry.example/node:24', CLIENTS: '1' },
  };
  expect(Object.values(assets.dockerImages)).toMatchObject([{ source }]);
  expect(JSON.stringify(template.findResources('AWS::EC2::LaunchTemplate'))).toContain(
    Object.keys(assets.dockerImages)[0],
  );
});
