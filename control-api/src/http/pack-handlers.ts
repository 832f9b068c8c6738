/** The handlers that take the files of groups from the `skep` command, and give them to the nodes. */
import { type ClusterSpec, filesOf, hasEnded } from '@skep/contract';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { badRequest } from '../seedbox/sources.ts';
import { NO_STORAGE } from './file-handlers.ts';
import type { HandlerComponents, Handlers } from './handler-types.ts';
import { ProblemError } from './problems.ts';

const idsOf = ({ about }: ClusterRecord) => Object.values(about.spec.packs ?? {}).map(({ id }) => id);

/** Rejects with ProblemError if the nodes of a new cluster could not get their files. */
export async function requirePacks({ packs }: HandlerComponents, spec: ClusterSpec): Promise<void> {
  for (const path of filesOf(spec)) {
    const id = spec.packs?.[path]?.id;
    if (id === undefined || !(await packs?.has(id)))
      throw badRequest(
        `The control API does not have ${path}. Use \`skep run\` or \`skep up\`, which send it.`,
      );
  }
}

export function createPackHandlers(
  { packs, uploads, clusters, studies }: HandlerComponents,
  find: (name: string) => ClusterRecord,
): Pick<Handlers, 'storePack' | 'getPack'> {
  return {
    async storePack({ params: { pack }, body: { upload } }) {
      if (!packs || !uploads) throw new ProblemError({ code: 'files-not-possible', detail: NO_STORAGE });
      if (upload === undefined) return { isStored: await packs.has(pack) };
      // A run that waits in the queue has no cluster yet.
      if (studies?.runs().every(hasEnded) ?? true) await packs.prune(new Set(clusters.all().flatMap(idsOf)));
      if (await uploads.takeFile(upload, (path) => packs.add(pack, path))) return { isStored: true };
      throw badRequest(`The SHA-256 of upload ${upload} is not ${pack}. Upload the pack again.`);
    },

    async getPack({ params: { cluster, pack } }) {
      const body = idsOf(find(cluster)).includes(pack) && (await packs?.read(pack));
      if (!body) throw new ProblemError({ code: 'not-found', detail: `${cluster} has no pack ${pack}` });
      return new Response(body, { headers: { 'content-type': 'application/octet-stream' } });
    },
  };
}
