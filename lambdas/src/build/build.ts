/**
 * Builds one image per source hash. Uses the image in the repository if there is one, otherwise joins a
 * running build, otherwise starts a build. An idempotency token merges concurrent starts.
 */
import {
  type CloudWatchLogsClient,
  GetLogEventsCommand,
  ResourceNotFoundException,
} from '@aws-sdk/client-cloudwatch-logs';
import {
  AccountLimitExceededException,
  BatchGetBuildsCommand,
  type Build,
  type CodeBuildClient,
  ListBuildsForProjectCommand,
  StartBuildCommand,
  StopBuildCommand,
} from '@aws-sdk/client-codebuild';
import { DescribeImagesCommand, type ECRClient, ImageNotFoundException } from '@aws-sdk/client-ecr';
import { type BuildAnswer, type BuildLogPage, buildVariables, CODEBUILD_REFUSES } from '@skep/contract';
import type { Clock, Compute } from '@skep/host';
import { toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';

export interface BuildComponents {
  readonly clock: Clock;
  readonly compute: Pick<Compute, 'hash'>;
  readonly codeBuild: CodeBuildClient;
  readonly ecr: ECRClient;
  readonly logs: CloudWatchLogsClient;
}

export interface BuildOptions {
  /** Name of the CodeBuild project. The project tags its image with the value of SKEP_IMAGE_TAG. */
  readonly project: string;
  /** URI of the repository, without a tag. */
  readonly repository: string;
  /** True if callers read the log themselves. The message of a failure then does not quote it. */
  readonly isLogRead?: boolean;
}

const POLL_MS = 3_000;
/** Number of recent builds to search for a running build. Older builds are assumed to have finished. */
const MAX_RECENT_BUILDS = 50;
/** Limits on the log excerpt, which must fit into CloudFormation's failure reason. */
const LOG_TAIL_LINES = 30;
const LOG_TAIL_CHARACTERS = 600;
const LOG_PAGE_LINES = 2_000;

export class ImageBuilds {
  readonly #components: BuildComponents;
  readonly #options: BuildOptions;

  constructor(components: BuildComponents, options: BuildOptions) {
    this.#components = components;
    this.#options = options;
  }

  /**
   * Returns the image or the reason for a failure. Returns `building` if `waitMs` passes first. `variables` reach the
   * buildspec. With `rebuild`, a new image replaces an existing one.
   */
  async build(
    { sourceHash, waitMs }: { sourceHash: string; waitMs: number },
    { variables = {}, rebuild = false }: { variables?: Record<string, string>; rebuild?: boolean } = {},
  ): Promise<BuildAnswer> {
    const { clock } = this.#components;
    const deadlineMs = clock.now() + waitMs;
    const image = rebuild ? undefined : await this.#image(sourceHash);
    if (image !== undefined) return { state: 'built', ...image };
    let build: Build;
    try {
      build = await this.#joinOrStart(sourceHash, variables);
    } catch (error) {
      if (!(error instanceof AccountLimitExceededException)) throw error;
      return { state: 'failed', message: `${CODEBUILD_REFUSES} (${error.message})` };
    }
    while (build.buildStatus === 'IN_PROGRESS' && clock.now() + POLL_MS <= deadlineMs) {
      await sleep(clock, POLL_MS);
      const { builds = [] } = await this.#components.codeBuild.send(
        new BatchGetBuildsCommand({ ids: [build.id!] }),
      );
      build = builds[0] ?? build;
    }
    return this.#answer(sourceHash, build);
  }

  /**
   * Returns the state of the source's latest build, which may replace an older image. Starts nothing. Returns undefined if the
   * source has neither an image nor a recent build.
   */
  async find(sourceHash: string): Promise<BuildAnswer | undefined> {
    const [latest] = await this.#recentBuilds(sourceHash);
    if (latest !== undefined) return this.#answer(sourceHash, latest);
    const image = await this.#image(sourceHash);
    return image && { state: 'built', ...image };
  }

  /** Returns the lines of the source's latest build that follow the cursor `from`. */
  async log(sourceHash: string, from: string | undefined): Promise<BuildLogPage> {
    const [latest] = await this.#recentBuilds(sourceHash);
    const { groupName: logGroupName, streamName: logStreamName } = latest?.logs ?? {};
    if (!logGroupName || !logStreamName) return { lines: [] };
    const page = { startFromHead: true, nextToken: from, limit: LOG_PAGE_LINES };
    try {
      const { events = [], nextForwardToken } = await this.#components.logs.send(
        new GetLogEventsCommand({ logGroupName, logStreamName, ...page }),
      );
      return {
        lines: events.flatMap(({ message = '' }) => message.trimEnd().split('\n')),
        next: nextForwardToken,
      };
    } catch (error) {
      // CodeBuild names the stream before it creates it.
      if (error instanceof ResourceNotFoundException) return { lines: [] };
      throw error;
    }
  }

  /** Stops the running builds of one source, or of all. */
  async stop(sourceHash?: string): Promise<void> {
    for (const { id, buildStatus } of await this.#recentBuilds(sourceHash)) {
      if (buildStatus === 'IN_PROGRESS') await this.#components.codeBuild.send(new StopBuildCommand({ id }));
    }
  }

  async #answer(sourceHash: string, build: Build): Promise<BuildAnswer> {
    const buildInfo = {
      buildId: build.id,
      ...(build.logs?.groupName === undefined ? {} : { logGroup: build.logs.groupName }),
      ...(build.logs?.streamName === undefined ? {} : { logStream: build.logs.streamName }),
    };
    if (build.buildStatus === 'IN_PROGRESS') {
      return {
        ...buildInfo,
        state: 'building',
        message: `the image is being built (phase ${build.currentPhase})`,
      };
    }
    const image = build.buildStatus === 'SUCCEEDED' ? await this.#image(sourceHash) : undefined;
    return image === undefined
      ? { ...buildInfo, state: 'failed', message: failureOf(build, await this.#logTail(build)) }
      : { ...buildInfo, state: 'built', ...image };
  }

  /**
   * Returns the end of the log, or '' if it cannot be read. The error includes it because rolling back a
   * failed first deployment deletes the log.
   */
  async #logTail({ logs }: Build): Promise<string> {
    const { groupName: logGroupName, streamName: logStreamName } = logs ?? {};
    if (this.#options.isLogRead || logGroupName === undefined || logStreamName === undefined) return '';
    const request = new GetLogEventsCommand({ logGroupName, logStreamName, limit: LOG_TAIL_LINES });
    const { events = [] } = await this.#components.logs.send(request).catch(() => ({ events: [] }));
    const text = events.map(({ message = '' }) => message.trimEnd()).join('\n');
    return text.slice(-LOG_TAIL_CHARACTERS);
  }

  /** The image is named `repository@digest`. Returns undefined if this source has none. */
  async #image(sourceHash: string): Promise<Pick<BuildAnswer, 'image' | 'builtAtMs'> | undefined> {
    const { repository } = this.#options;
    try {
      const { imageDetails = [] } = await this.#components.ecr.send(
        new DescribeImagesCommand({
          repositoryName: repository.slice(repository.indexOf('/') + 1),
          imageIds: [{ imageTag: sourceHash }],
        }),
      );
      const { imageDigest, imagePushedAt } = imageDetails[0] ?? {};
      if (imageDigest === undefined) return undefined;
      return { image: `${repository}@${imageDigest}`, builtAtMs: imagePushedAt?.getTime() };
    } catch (error) {
      if (error instanceof ImageNotFoundException) return undefined;
      throw error;
    }
  }

  /** Lists the builds of one source or of all, newest first. */
  async #recentBuilds(sourceHash?: string): Promise<Build[]> {
    const { codeBuild } = this.#components;
    const { project } = this.#options;
    // The newest come first by default. With `sortOrder`, the call would fail for a project with over 100 builds.
    const { ids = [] } = await codeBuild.send(new ListBuildsForProjectCommand({ projectName: project }));
    const recentIds = ids.slice(0, MAX_RECENT_BUILDS);
    const { builds = [] } =
      recentIds.length === 0 ? {} : await codeBuild.send(new BatchGetBuildsCommand({ ids: recentIds }));
    // BatchGetBuilds does not promise to keep the order of the ids.
    return recentIds
      .flatMap((id) => builds.find((build) => build.id === id) ?? [])
      .filter((build) => sourceHash === undefined || sourceOf(build) === sourceHash);
  }

  async #joinOrStart(sourceHash: string, variables: Record<string, string>): Promise<Build> {
    const { codeBuild, compute } = this.#components;
    const { project } = this.#options;
    const same = await this.#recentBuilds(sourceHash);
    const running = same.find(({ buildStatus }) => buildStatus === 'IN_PROGRESS');
    if (running !== undefined) return running;
    // Callers that saw the same builds share a token. A failed build changes the token, which allows a retry.
    const seen = new TextEncoder().encode(JSON.stringify([sourceHash, same.map(({ id }) => id).sort()]));
    const { build } = await codeBuild.send(
      new StartBuildCommand({
        projectName: project,
        idempotencyToken: toHex(compute.hash('sha256', seen)),
        environmentVariablesOverride: Object.entries({ [buildVariables.tag]: sourceHash, ...variables }).map(
          ([name, value]) => ({ name, value, type: 'PLAINTEXT' }),
        ),
      }),
    );
    if (build?.id === undefined) throw new Error(`CodeBuild did not start a build of ${project}; try again`);
    return build;
  }
}

function sourceOf(build: Build): string | undefined {
  return build.environment?.environmentVariables?.find(({ name }) => name === buildVariables.tag)?.value;
}

function failureOf({ buildStatus, phases = [], logs, id }: Build, logTail: string): string {
  const failed = phases.find(({ phaseStatus }) => phaseStatus !== undefined && phaseStatus !== 'SUCCEEDED');
  const details = failed?.contexts?.map(({ message }) => message).filter(Boolean) ?? [];
  const summary =
    buildStatus === 'SUCCEEDED'
      ? 'it reported success but left no image in the repository'
      : `status ${buildStatus}${failed === undefined ? '' : ` in phase ${failed.phaseType}`}`;
  return [
    `the build ${id} failed: ${summary}`,
    ...(logTail === '' ? [] : [`its log ends with: ${logTail}`]),
    ...details,
    `its log is ${logs?.deepLink ?? logs?.groupName ?? 'in CodeBuild'}`,
  ].join('; ');
}
