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
    start: async (pack) => (await call({ action: 'start', pack }, GroupBuildAnswer.required())).build,
    find: async (pack) => (await call({ action: 'find', pack }, GroupBuildAnswer)).build,
    log: (pack, from) => call({ action: 'log', pack, from }, BuildLogPage),
    async stop(pack) {
      await call({ action: 'stop', pack }, GroupBuildAnswer);
    },
  };
}
