/** The handlers of /v1/builds. They pass each request to the `ImageBuilder` port. */
import { type buildEndpoints, dockerOptions } from '@skep/contract';
import { times } from '@skep/contract/scenario/units';
import { toHex } from '@skep/host/bytes';
import { sleep } from '@skep/host/timing';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { ImageBuilder } from '../ports/image-builder.ts';
import { badRequest } from '../seedbox/sources.ts';
import type { HandlerComponents, Handlers } from './handler-types.ts';

const POLL_MS = 2_000;
const MAX_WAIT_MS = 3_600_000;
const PREBUILT_STACK =
  'This deployment uses a prebuilt image, so it has no CodeBuild project for `build`. ' +
  'Use `skep run --runner aws`, which builds on your computer, or give the group an `image`.';
const OTHER_RUNNER =
  'Only a control API on AWS builds images. Elsewhere the skep command builds them: ' +
  'use it with --runner instead of --api, or give the group an `image`.';

function unavailable(cause: Error): never {
  throw new ProblemError({ code: 'builder-unavailable', detail: cause.message }, { cause });
}

export function createBuildHandlers({
  host: { clock, compute },
  imageBuilder,
  packs,
  features,
}: HandlerComponents): Pick<Handlers, keyof typeof buildEndpoints> {
  const builder = (): ImageBuilder => {
    if (imageBuilder !== undefined) return imageBuilder;
    const detail = features.runner === 'aws' ? PREBUILT_STACK : OTHER_RUNNER;
    throw new ProblemError({ code: 'builds-not-possible', detail });
  };
  const find = async (id: string) => {
    const build = await builder().find(id).catch(unavailable);
    if (build !== undefined) return build;
    const detail = `There is no build ${id}. Start one with POST /v1/builds.`;
    throw new ProblemError({ code: 'not-found', detail });
  };
  return {
    async createBuild({ body: { pack, rebuild = false, ...fields } }) {
      const available = builder();
      if (!(await packs?.has(pack)))
        throw badRequest(`The control API does not have the pack ${pack}. Send it to POST /v1/packs.`);
      const options = dockerOptions(fields);
      const hash = toHex(compute.hash('sha256', new TextEncoder().encode(JSON.stringify(options))));
      const id = options.length === 0 ? pack : `${pack}-${hash.slice(0, 16)}`;
      return available.start({ id, options, rebuild }).catch(unavailable);
    },
    async getBuild({ params, query: { wait = '0s' }, request }) {
      const deadlineMs = clock.now() + Math.min(times.parse(wait), MAX_WAIT_MS);
      for (;;) {
        const build = await find(params.build);
        const leftMs = deadlineMs - clock.now();
        if (build.state !== 'building' || leftMs <= 0 || request.signal.aborted) return build;
        await sleep(clock, Math.min(POLL_MS, leftMs));
      }
    },
    getBuildLog: async ({ params, query }) => builder().log(params.build, query.from).catch(unavailable),
    stopBuild: async ({ params }) => void (await builder().stop(params.build).catch(unavailable)),
  };
}
