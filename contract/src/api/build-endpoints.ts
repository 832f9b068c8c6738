/** The REST API for the images of groups with `build`. */

import * as z from 'zod';
import { BuildId, BuildLogPage, BuildView, LogCursor, NewBuild } from '../cluster/builds.ts';
import { endpoint } from './endpoint.ts';
import { WaitQuery } from './study-endpoints.ts';

// A build's log can quote the user's files, so the viewer token may not read it.
const ofBuild = {
  access: 'admin',
  params: z.object({ build: BuildId }),
  path: '/v1/builds/{build}',
} as const;

export const buildEndpoints = {
  createBuild: endpoint({
    method: 'POST',
    path: '/v1/builds',
    access: 'admin',
    summary:
      'On AWS, builds an image with a pack as its context. Starts nothing if the image exists or is being built.',
    body: NewBuild,
    status: 202,
    response: BuildView,
  }),
  getBuild: endpoint({
    ...ofBuild,
    method: 'GET',
    summary:
      'Returns a build. With `wait=60s`, first waits that long for its end. Pass a finished build as an entry of `builds`.',
    query: WaitQuery,
    status: 200,
    response: BuildView,
  }),
  getBuildLog: endpoint({
    ...ofBuild,
    method: 'GET',
    path: '/v1/builds/{build}/log',
    summary: 'Returns lines of the log of a build, oldest first.',
    query: z.object({ from: LogCursor.optional().describe('The `next` of the previous response.') }),
    status: 200,
    response: BuildLogPage,
  }),
  stopBuild: endpoint({
    ...ofBuild,
    method: 'DELETE',
    summary: 'Stops a build. Has no effect on a finished build.',
    status: 204,
    response: 'none',
  }),
} as const;
