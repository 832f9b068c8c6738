/** Entry point of the `build` function. See build.ts. */
import { CloudWatchLogsClient } from '@aws-sdk/client-cloudwatch-logs';
import { CodeBuildClient } from '@aws-sdk/client-codebuild';
import { ECRClient } from '@aws-sdk/client-ecr';
import { BuildAnswer, BuildRequest, GroupBuildRequest } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { BuildEnvironment, GroupBuildEnvironment, readEnvironment } from '../environment.ts';
import { type LambdaContext, once, readRequest, waitWithin } from '../lambda.ts';
import { ImageBuilds } from './build.ts';
import { serveGroupBuild } from './group-builds.ts';

const NO_CODEBUILD =
  'This stack builds nothing on AWS, because its image comes from a local build or from the setting image.';

const components = once(() => {
  const { clock, compute } = createNodeHost();
  return {
    clock,
    compute,
    codeBuild: new CodeBuildClient(),
    ecr: new ECRClient(),
    logs: new CloudWatchLogsClient(),
  };
});

export async function handler(event: unknown, context: LambdaContext): Promise<object> {
  const isForGroup = Object.hasOwn(Object(event), 'action');
  return isForGroup ? buildForGroup(readRequest(GroupBuildRequest, event)) : buildSkep(event, context);
}

async function buildSkep(event: unknown, context: LambdaContext): Promise<BuildAnswer> {
  const request = readRequest(BuildRequest, event);
  const image = process.env.SKEP_PREBUILT_IMAGE;
  if (image !== undefined) {
    const message = `${NO_CODEBUILD} To get a new image, deploy again.`;
    return request.sourceHash === undefined
      ? { state: 'built', image, message }
      : { state: 'failed', message };
  }
  const environment = readEnvironment(BuildEnvironment, process.env);
  const { SKEP_PROJECT: project, SKEP_REPOSITORY: repository } = environment;
  const { sourceHash = environment.SKEP_SOURCE_HASH, waitMs } = request;
  const builds = new ImageBuilds(components(), { project, repository });
  return BuildAnswer.parse(await builds.build({ sourceHash, waitMs: waitWithin(context, waitMs) }));
}

async function buildForGroup(request: GroupBuildRequest): Promise<object> {
  // An update to a prebuilt image removes the variable first, and then asks us to stop the builds.
  if (request.action === 'stop' && process.env.SKEP_GROUP_BUILDS === undefined) return {};
  if (process.env.SKEP_PREBUILT_IMAGE !== undefined) throw new Error(NO_CODEBUILD);
  const { architecture, ...options } = readEnvironment(GroupBuildEnvironment, process.env).SKEP_GROUP_BUILDS;
  return serveGroupBuild(
    new ImageBuilds(components(), { ...options, isLogRead: true }),
    architecture,
    request,
  );
}
