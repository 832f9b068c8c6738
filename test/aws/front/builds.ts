/**
 * Runs a callback for each CodeBuild build and reports its status. MiniStack's own builds succeed immediately
 * without running anything.
 * https://docs.aws.amazon.com/codebuild/latest/APIReference/API_Build.html
 */
import * as z from 'zod';

/** A build's environment variables. */
export type BuildEnvironment = Readonly<Record<string, string>>;

const Variables = z
  .object({ environmentVariables: z.array(z.object({ name: z.string(), value: z.string() })).default([]) })
  .default({ environmentVariables: [] });
const Build = z.looseObject({ id: z.string(), environment: Variables });
const StartResponse = z.looseObject({ build: Build });
const BatchGetResponse = z.looseObject({ builds: z.array(Build).default([]) });
const StartRequest = z.looseObject({
  environmentVariablesOverride: z.array(z.object({ name: z.string(), value: z.string() })).default([]),
});

type Outcome = 'IN_PROGRESS' | 'SUCCEEDED' | 'FAILED';

export interface BuildsOptions {
  readonly onError: (message: string) => void;
}

export class Builds {
  readonly #work: (environment: BuildEnvironment) => Promise<void>;
  readonly #onError: (message: string) => void;
  readonly #outcomes = new Map<string, Outcome>();

  constructor(
    { work }: { work: (environment: BuildEnvironment) => Promise<void> },
    { onError }: BuildsOptions,
  ) {
    this.#work = work;
    this.#onError = onError;
  }

  /** Starts the callback for a new build and patches the status in MiniStack's StartBuild response. */
  startBuild(request: unknown, answer: unknown): unknown {
    const { build, ...rest } = StartResponse.parse(answer);
    const { environmentVariablesOverride } = StartRequest.parse(request);
    const variables = [...build.environment.environmentVariables, ...environmentVariablesOverride];
    const environment = Object.fromEntries(variables.map(({ name, value }) => [name, value]));
    this.#outcomes.set(build.id, 'IN_PROGRESS');
    this.#work(environment).then(
      () => this.#outcomes.set(build.id, 'SUCCEEDED'),
      (error: Error) => {
        this.#outcomes.set(build.id, 'FAILED');
        this.#onError(`the build ${build.id} failed: ${error.message}`);
      },
    );
    return { ...rest, build: this.#withStatus(build) };
  }

  /** Patches the statuses in MiniStack's BatchGetBuilds response. */
  patchBatchGet(answer: unknown): unknown {
    const { builds, ...rest } = BatchGetResponse.parse(answer);
    return { ...rest, builds: builds.map((build) => this.#withStatus(build)) };
  }

  #withStatus(build: z.infer<typeof Build>) {
    const buildStatus = this.#outcomes.get(build.id);
    if (buildStatus === undefined) return build;
    const isFinished = buildStatus !== 'IN_PROGRESS';
    const { endTime, ...begun } = build;
    return {
      ...(isFinished ? { ...begun, endTime } : begun),
      buildStatus,
      buildComplete: isFinished,
      currentPhase: isFinished ? 'COMPLETED' : 'BUILD',
      phases: [],
    };
  }
}
