/** Builds the images of groups through a deployment's `build` function. */
import type { LambdaClient } from '@aws-sdk/client-lambda';
import { BuildLogPage, GroupBuildAnswer, type GroupBuildRequest } from '@skep/contract';
import type * as z from 'zod';
import type { ImageBuilder } from '../../ports/image-builder.ts';
import { AwsFunctions } from './functions.ts';

export function awsImageBuilder(lambda: LambdaClient, buildFunction: string): ImageBuilder {
  const functions = new AwsFunctions({ lambda });
  const call = <Answer extends z.ZodType>(request: GroupBuildRequest, answer: Answer) =>
    functions.call(buildFunction, request, answer);
  return {
    start: async (build) => (await call({ action: 'start', ...build }, GroupBuildAnswer.required())).build,
    find: async (id) => (await call({ action: 'find', id }, GroupBuildAnswer)).build,
    log: (id, from) => call({ action: 'log', id, from }, BuildLogPage),
    async stop(id) {
      await call({ action: 'stop', id }, GroupBuildAnswer);
    },
  };
}
