/** The REST API for the images of groups with `build`. The id of its pack identifies a build. */

import * as z from 'zod';
import { BuildLogPage, BuildView, LogCursor } from '../cluster/builds.ts';
import { Sha256 } from '../cluster/identity.ts';
import { endpoint } from './endpoint.ts';
import { WaitQuery } from './study-endpoints.ts';

const pack = z.object({ pack: Sha256 });
// A build's log can quote the user's files, so the viewer token may not read it.
const ofBuild = { access: 'admin', params: pack, path: '/v1/builds/{pack}' } as const;

export const buildEndpoints = {
  createBuild: endpoint({
    method: 'POST',
    path: '/v1/builds',
    access: 'admin',
    summary:
      'On AWS, builds the image of a pack that has a Dockerfile at its top. Starts nothing if the image exists or is being built.',
    body: z
      .strictObject({ pack: Sha256.describe('The `id` in the response of `POST /v1/packs`.') })
      .meta({ id: 'NewBuild' }),
    status: 202,
    response: BuildView,
  }),
  getBuild: endpoint({
    ...ofBuild,
    method: 'GET',
    summary:
      'Returns the latest build of a pack. With `wait=60s`, first waits that long for its end. Pass a finished build as an entry of `builds`.',
    query: WaitQuery,
    status: 200,
    response: BuildView,
  }),
  getBuildLog: endpoint({
    ...ofBuild,
    method: 'GET',
    path: '/v1/builds/{pack}/log',
    summary: 'Returns lines of the log of a pack’s latest build, oldest first.',
    query: z.object({ from: LogCursor.optional().describe('The `next` of the previous response.') }),
    status: 200,
    response: BuildLogPage,
  }),
  stopBuild: endpoint({
    ...ofBuild,
    method: 'DELETE',
    summary: 'Stops the running build of a pack. Has no effect on a finished build.',
    status: 204,
    response: 'none',
  }),
} as const;
