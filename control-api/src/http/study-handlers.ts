/** The handlers of /v1/studies, /v1/runs and /v1/scenarios. They pass each request to the `Studies` port. */

import type { Page, PageQuery, studyEndpoints } from '@skep/contract';
import { times } from '@skep/contract/scenario/units';
import { HISTORY_FILE } from '@skep/contract/study/history';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { PackStore } from '../ports/packs.ts';
import type { Studies } from '../ports/studies.ts';
import type { Handlers } from './handler-types.ts';
import { requirePacks } from './pack-handlers.ts';

export function createStudyHandlers(
  port: Studies | undefined,
  packs: PackStore | undefined,
): Pick<Handlers, keyof typeof studyEndpoints> {
  const studies = (): Studies => {
    if (port !== undefined) return port;
    const detail =
      'This control API cannot create clusters for runs. Use the process, docker, kubernetes or aws runner.';
    throw new ProblemError({ code: 'runs-not-possible', detail });
  };
  return {
    async createStudy({ body }) {
      await requirePacks(packs, body.packs);
      return studies().createStudy(body);
    },
    listStudies: async ({ query }) => pageOf(port?.studies() ?? [], query),
    async getStudy({ params, query, request }) {
      if (query.wait) await studies().awaitEnd(params, times.parse(query.wait), request.signal);
      return studies().study(params.study);
    },
    removeStudy: async ({ params }) => void (await studies().removeStudy(params.study)),
    cancelStudy: async ({ params }) => studies().cancelStudy(params.study),
    getStudyAnswer: async ({ params, isAdmin }) => ({
      ...(await studies().answer(params.study)),
      // The file has the `env` of its groups.
      ...(!isAdmin && { scenario: '' }),
    }),
    getStudyReport: async ({ params }) =>
      document('text/html', await studies().studyFile(params.study, 'report')),
    getStudyTable: async ({ params }) =>
      document('text/csv', await studies().studyFile(params.study, 'table')),
    listScenarios: async () => port?.scenarios() ?? [],
    async createRun({ body }) {
      await requirePacks(packs, body.packs);
      return studies().createRun(body);
    },
    listRuns: async ({ query }) => pageOf(port?.runs(query.study) ?? [], query),
    async getRun({ params, query, request }) {
      if (query.wait) await studies().awaitEnd(params, times.parse(query.wait), request.signal);
      return studies().run(params.run);
    },
    cancelRun: async ({ params }) => studies().cancelRun(params.run),
    listRunEvents: async ({ params, query }) => studies().events(params.run, query),
    listLiveEvents: async ({ params, query }) => studies().liveEvents(params.run, query),
    listRunSamples: async ({ params, query }) => studies().samples(params.run, query),
    getRunLog: async ({ params }) => document('text/plain', await studies().log(params.run, params.slot)),
    getRunHistory: async ({ params }) =>
      document('text/plain', await studies().data(params.run, HISTORY_FILE)),
    getRunTable: async ({ params }) => document('text/plain', await studies().data(params.run, params.table)),
    getRunReport: async ({ params }) => document('text/html', await studies().runReport(params.run)),
  };
}

function pageOf<T>(all: readonly T[], { cursor, limit }: PageQuery): Page<T> {
  const next = cursor + limit;
  return { items: all.slice(cursor, next), ...(next < all.length && { next }) };
}

/** Results quote the nodes' output, so a browser must not give them the rights of the dashboard. */
function document(type: string, text: string): Response {
  return new Response(text, {
    headers: { 'content-type': `${type}; charset=utf-8`, 'content-security-policy': 'sandbox' },
  });
}
