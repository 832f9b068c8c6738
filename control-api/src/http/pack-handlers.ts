/** The handlers that take the files of groups from users, and give them to the nodes. */

import type { Packs } from '@skep/contract';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { keptPacks } from '../decisions/nodes/retention.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { PackStore } from '../ports/packs.ts';
import { badRequest } from '../seedbox/sources.ts';
import { NO_STORAGE } from './file-handlers.ts';
import type { HandlerComponents, Handlers } from './handler-types.ts';

/** Rejects with ProblemError if a request names a pack that is not stored. */
export async function requirePacks(store: PackStore | undefined, packs: Packs = {}): Promise<void> {
  for (const [path, { id }] of Object.entries(packs)) {
    if (!(await store?.has(id)))
      throw badRequest(`The control API does not have ${path}. Send its pack to POST /v1/packs.`);
  }
}

export function createPackHandlers(
  { packs, oldPacks }: HandlerComponents,
  find: (name: string) => ClusterRecord,
): Pick<Handlers, 'storePack' | 'hasPack' | 'getPack'> {
  return {
    async storePack({ request }) {
      if (!packs) throw new ProblemError({ code: 'files-not-possible', detail: NO_STORAGE });
      if (request.body === null) throw badRequest('The request has no body. Send a .tar.gz file.');
      await oldPacks.prune();
      return packs.add(request.body);
    },

    async hasPack({ params: { pack } }) {
      return { isStored: (await packs?.has(pack)) ?? false };
    },

    async getPack({ params: { cluster, pack } }) {
      const body = keptPacks(find(cluster)).includes(pack) && (await packs?.read(pack));
      if (!body) throw new ProblemError({ code: 'not-found', detail: `${cluster} has no pack ${pack}` });
      return new Response(body, { headers: { 'content-type': 'application/octet-stream' } });
    },
  };
}
