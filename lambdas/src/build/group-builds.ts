/** Answers the requests about the images of groups, which have their own project and repository. */
import {
  type BuildAnswer,
  type BuildLogPage,
  type BuildView,
  buildVariables,
  type GroupBuildRequest,
} from '@skep/contract';
import { toBase64 } from '@skep/host/bytes';
import type { ImageBuilds } from './build.ts';

export async function serveGroupBuild(
  builds: ImageBuilds,
  architecture: string,
  request: GroupBuildRequest,
): Promise<BuildLogPage | { build?: BuildView | undefined }> {
  // A deployment can change its architecture, and keeps its repository. The buildspec takes the pack's id from the tag.
  const tagOf = (id: string) => `${id}-${architecture}`;
  switch (request.action) {
    case 'start': {
      const { id, options, rebuild } = request;
      // No shell may read the user's values. The last word makes Docker take its context from standard input.
      const words = toBase64(new TextEncoder().encode([...options, '-'].join('\0')));
      const settings = { variables: { [buildVariables.options]: words }, rebuild };
      return { build: viewOf(id, await builds.build({ sourceHash: tagOf(id), waitMs: 0 }, settings)) };
    }
    case 'find': {
      const answer = await builds.find(tagOf(request.id));
      return { build: answer && viewOf(request.id, answer) };
    }
    case 'log':
      return builds.log(tagOf(request.id), request.from);
    case 'stop':
      await builds.stop(request.id && tagOf(request.id));
      return {};
  }
}

function viewOf(id: string, { state, image, builtAtMs, message }: BuildAnswer): BuildView {
  return { id, sha256: id.split('-')[0]!, state, image, builtAtMs, message };
}
