/** Answers the requests about the images of groups, which have their own project and repository. */
import type { BuildAnswer, BuildLogPage, BuildView, GroupBuildRequest } from '@skep/contract';
import type { ImageBuilds } from './build.ts';

export async function serveGroupBuild(
  builds: ImageBuilds,
  architecture: string,
  request: GroupBuildRequest,
): Promise<BuildLogPage | { build?: BuildView | undefined }> {
  // A deployment can change its architecture, and keeps its repository. The buildspec takes the pack's id from the tag.
  const tagOf = (pack: string) => `${pack}-${architecture}`;
  switch (request.action) {
    case 'start':
      return {
        build: viewOf(request.pack, await builds.build({ sourceHash: tagOf(request.pack), waitMs: 0 })),
      };
    case 'find': {
      const answer = await builds.find(tagOf(request.pack));
      return { build: answer && viewOf(request.pack, answer) };
    }
    case 'log':
      return builds.log(tagOf(request.pack), request.from);
    case 'stop':
      await builds.stop(request.pack && tagOf(request.pack));
      return {};
  }
}

function viewOf(sha256: string, { state, image, message }: BuildAnswer): BuildView {
  return { sha256, state, image, message };
}
