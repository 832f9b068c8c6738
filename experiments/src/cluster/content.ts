/** The content of an experiment, and the interface through which runners create it. */
import type { ClusterView, ContentPlan } from '@skep/contract';
import type { Host } from '@skep/host';
import { toBase64, toHex } from '@skep/host/bytes';
import { createMetainfo, encodeMetainfo } from '@skep/p2p-core/metainfo';
import { torrentPeers } from '../basics/selectors.ts';

export interface ExperimentContent {
  readonly infoHash: string;
  readonly lengthBytes: number;
  /** The .torrent file, in base64. */
  readonly metainfo: string;
  /** Hex digest of the whole content. */
  readonly sha256: string;
  /** Where every seeder gets the content. See `Seed`. */
  readonly source: { readonly contentRoot: string } | { readonly contentSeed: string };
  /** Set if a seeder did not get the content. The run goes on, but is inconclusive. */
  readonly problem?: string;
}

/** Each runner implements this to put content on the seeders' machines. */
export interface ContentPort {
  /** Creates the file on each of the slots in `seeders`. The run's random seed determines its bytes. */
  make(plan: ContentPlan, seeders: readonly string[]): Promise<ExperimentContent>;
  /** Does the work of `make` in advance. Absent if that work takes no time. */
  readonly prepare?: (plan: ContentPlan, seeders: readonly string[]) => Promise<void>;
}

/** The slots that start with a file. */
export function seedersOf({ seeders }: ContentPlan, view: ClusterView): readonly string[] {
  return typeof seeders === 'number' ? torrentPeers(view).slice(0, seeders) : seeders;
}

/** Creates a torrent for a file in `contentRoot`. Rejects with MetainfoError or HostError. */
export async function describeContent(
  host: Host,
  { contentRoot, name, pieceSize }: { contentRoot: string } & Pick<ContentPlan, 'name' | 'pieceSize'>,
): Promise<ExperimentContent> {
  const metainfo = await createMetainfo(host, `${contentRoot}/${name}`, {
    createdBy: 'Skep',
    ...(pieceSize === undefined ? {} : { pieceLength: pieceSize }),
  });
  const { files, length, infoHash } = metainfo.info;
  const content = await host.payload.openContent({ root: contentRoot, files, readOnly: true });
  try {
    const sha256 = toHex(await content.hashRange(0, length, 'sha256'));
    return {
      infoHash: toHex(infoHash),
      lengthBytes: length,
      metainfo: toBase64(encodeMetainfo(metainfo)),
      sha256,
      source: { contentRoot },
    };
  } finally {
    await content.close();
  }
}
