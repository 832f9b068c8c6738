/**
 * Runs a callback for each CodeBuild build, and reports its status and its log. MiniStack's own builds succeed
 * immediately without running anything.
 * https://docs.aws.amazon.com/codebuild/latest/APIReference/API_Build.html
 */
import {
  type CloudWatchLogsClient,
  CreateLogStreamCommand,
  PutLogEventsCommand,
} from '@aws-sdk/client-cloudwatch-logs';
import * as z from 'zod';

export interface BuildJob {
  readonly environment: Readonly<Record<string, string>>;
  /** The project's buildspec, as YAML. */
  readonly buildspec: string;
  /** The ZIP file with the project's source, as `bucket/key`. */
  readonly source: string | undefined;
  /** The name of the project's role. */
  readonly role: string;
  /** Aborted when the build is stopped or has timed out. */
  readonly signal: AbortSignal;
  /** Adds a line to the build's stream in CloudWatch Logs. */
  log(line: string): void;
}

const Variables = z.array(z.object({ name: z.string(), value: z.string() })).default([]);
const Build = z.looseObject({ id: z.string() });
const StartedBuild = Build.extend({
  environment: z.object({ environmentVariables: Variables }),
  source: z.object({ buildspec: z.string(), location: z.string().optional() }),
  serviceRole: z.string(),
  timeoutInMinutes: z.number(),
  logs: z.object({ groupName: z.string(), streamName: z.string() }),
});
const StartResponse = z.object({ build: StartedBuild });
const BatchGetResponse = z.looseObject({ builds: z.array(Build).default([]) });
const StartRequest = z.object({ environmentVariablesOverride: Variables });

interface Run {
  status: 'IN_PROGRESS' | 'SUCCEEDED' | 'FAILED' | 'STOPPED' | 'TIMED_OUT';
  readonly environmentVariables: z.infer<typeof Variables>;
  readonly stopping: AbortController;
  ended?: Promise<void>;
}

export class Builds {
  readonly #work: (job: BuildJob) => Promise<void>;
  readonly #logs: CloudWatchLogsClient;
  readonly #runs = new Map<string, Run>();

  constructor({ work, logs }: { work: (job: BuildJob) => Promise<void>; logs: CloudWatchLogsClient }) {
    this.#work = work;
    this.#logs = logs;
  }

  /** The status of each build, oldest first. */
  statuses(): string[] {
    return [...this.#runs.values()].map(({ status }) => status);
  }

  /** Starts the callback for a new build and patches MiniStack's StartBuild response. */
  startBuild(request: unknown, answer: unknown): unknown {
    const { build } = StartResponse.parse(answer);
    const { environmentVariablesOverride } = StartRequest.parse(request);
    const variables = [...build.environment.environmentVariables, ...environmentVariablesOverride];
    const run: Run = {
      status: 'IN_PROGRESS',
      environmentVariables: [...new Map(variables.map((each) => [each.name, each])).values()],
      stopping: new AbortController(),
    };
    this.#runs.set(build.id, run);
    run.ended = this.#perform(build, run);
    return { build: this.#patched(build) };
  }

  stopBuild(id: string): void {
    this.#runs.get(id)?.stopping.abort();
  }

  /** Stops all builds, and waits until they have cleaned up. */
  async stop(): Promise<void> {
    for (const id of this.#runs.keys()) this.stopBuild(id);
    for (const { ended } of this.#runs.values()) await ended;
  }

  patchBatchGet(answer: unknown): unknown {
    const { builds, ...rest } = BatchGetResponse.parse(answer);
    return { ...rest, builds: builds.map((build) => this.#patched(build)) };
  }

  async #perform(build: z.infer<typeof StartedBuild>, run: Run): Promise<void> {
    const stream = { logGroupName: build.logs.groupName, logStreamName: build.logs.streamName };
    // As on AWS, a build goes on if its log group does not exist.
    const ignore = () => undefined;
    let written: Promise<unknown> = this.#logs.send(new CreateLogStreamCommand(stream)).catch(ignore);
    const log = (line: string) => {
      const put = new PutLogEventsCommand({
        ...stream,
        logEvents: [{ timestamp: Date.now(), message: `${line}\n` }],
      });
      written = written.then(() => this.#logs.send(put)).catch(ignore);
    };
    const timeout = AbortSignal.timeout(build.timeoutInMinutes * 60_000);
    let status: Run['status'] = 'SUCCEEDED';
    try {
      await this.#work({
        environment: Object.fromEntries(run.environmentVariables.map(({ name, value }) => [name, value])),
        buildspec: build.source.buildspec,
        source: build.source.location,
        role: build.serviceRole.split('/').at(-1)!,
        signal: AbortSignal.any([run.stopping.signal, timeout]),
        log,
      });
    } catch (error) {
      log(`[Container] ${(error as Error).message}`);
      status = timeout.aborted ? 'TIMED_OUT' : 'FAILED';
    }
    await written;
    run.status = run.stopping.signal.aborted ? 'STOPPED' : status;
  }

  #patched(build: z.infer<typeof Build>) {
    const run = this.#runs.get(build.id);
    if (run === undefined) return build;
    const isFinished = run.status !== 'IN_PROGRESS';
    const { endTime, ...begun } = build;
    return {
      ...(isFinished ? { ...begun, endTime } : begun),
      environment: { environmentVariables: run.environmentVariables },
      buildStatus: run.status,
      buildComplete: isFinished,
      currentPhase: isFinished ? 'COMPLETED' : 'BUILD',
      phases: [],
    };
  }
}
