/** Synthesises stacks for tests. Skips bundling the functions, which test/aws/cdk-app.test.ts covers. */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { Template } from 'aws-cdk-lib/assertions';
import { App, Stack, type StackProps } from 'aws-cdk-lib/core';
import { vi } from 'vitest';
import { SkepStack, type SkepStackProps } from '../lib/skep-stack.ts';

// Synthesis can take several seconds on a busy machine.
vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const withoutBundling = { 'aws:cdk:bundling-stacks': [] };

export function newApp(): App {
  const outdir = mkdtempSync(join(process.env.SKEP_TEST_CDK_OUTPUT!, 'app-'));
  return new App({ context: withoutBundling, outdir });
}

/** Returns the template of a stack after `build` has added its constructs. */
export function templateOf(build: (stack: Stack) => void, props: StackProps = {}): Template {
  const stack = new Stack(newApp(), 'Test', props);
  build(stack);
  return Template.fromStack(stack);
}

/** Creates the app's stack with a fixed name and expiry time. */
export function skepStack(props: SkepStackProps = {}): SkepStack {
  return new SkepStack(newApp(), 'Skep', { stackName: 'Bees', expiresAt: '2027-01-31T18:00:00Z', ...props });
}

export interface Resource {
  readonly Type: string;
  readonly Properties: Record<string, unknown>;
  readonly DependsOn?: readonly string[];
  readonly DeletionPolicy?: string;
  readonly UpdateReplacePolicy?: string;
}

export function resourcesOf(template: Template): Record<string, Resource> {
  return template.toJSON().Resources;
}
