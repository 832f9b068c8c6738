/**
 * The endpoints that bring files into a cluster and out of it, and those of the seedbox. The seedbox is the
 * single node of `skep ui`, which owns the user's own downloads.
 */

import * as z from 'zod';
import { TorrentSettings, TorrentView } from '../cluster/cluster.ts';
import { ClusterName, InfoHash, Sha256 } from '../cluster/identity.ts';
import { Packs } from '../cluster/programs.ts';
import { PieceMap } from '../cluster/swarm-detail.ts';
import { TorrentHolding } from '../cluster/torrent-holding.ts';
import { endpoint } from './endpoint.ts';
import { MAX_UPLOAD_PART_BYTES } from './upload-parts.ts';

const UploadId = z.string().regex(/^[0-9a-f]{16}$/, 'use 16 hex digits');

const UploadPart = z
  .strictObject({
    name: z.string().min(1).max(255).describe('Name of the file, without a folder.'),
    offset: z.int().min(0).describe('Position of this part in the file. Send the parts in order.'),
    data: z
      .base64()
      .max((MAX_UPLOAD_PART_BYTES / 3) * 4)
      .describe('Up to 3 MiB of the file, in base64.'),
  })
  .meta({ id: 'UploadPart' });

const ServerPath = z
  .string()
  .min(1)
  .max(4_096)
  .describe(
    'Path on the server, from `/` or `~`: a .torrent file to download, or a file or folder to share.',
  );

export const TorrentSource = z
  .discriminatedUnion('kind', [
    z.strictObject({ kind: z.literal('magnet'), magnet: z.string().max(8_192) }),
    z.strictObject({
      kind: z.literal('metainfo'),
      metainfo: z.base64().max(14_000_000).describe('A .torrent file, in base64.'),
    }),
    z.strictObject({ kind: z.literal('path'), path: ServerPath }),
    z.strictObject({ kind: z.literal('upload'), upload: UploadId.describe('A finished upload to share.') }),
  ])
  .meta({ id: 'TorrentSource', description: 'A torrent to download, or content to share.' });
export type TorrentSource = z.infer<typeof TorrentSource>;

export const PathListing = z
  .object({
    fileCount: z.int().describe('The number of all files to share. It is 0 for a .torrent file.'),
    lengthBytes: z.number().describe('The size of all files to share.'),
    files: z
      .array(z.object({ path: z.string(), lengthBytes: z.number() }))
      .describe('The first 1,000 files.'),
  })
  .meta({ id: 'PathListing' });
export type PathListing = z.infer<typeof PathListing>;

export const FileList = z
  .object({
    progress: z.number().min(0).max(1).describe('The part of the content that the server has verified.'),
    error: z.string().optional().describe('The reason why the server cannot get the content.'),
    fileCount: z.int().describe('The number of all files. It is 0 until the server has all of the content.'),
    files: z
      .array(
        z.object({
          path: z.string(),
          lengthBytes: z.number(),
          isExecutable: z.boolean().optional(),
          url: z.string().describe('Path and query for a browser. It needs no token, and works for an hour.'),
        }),
      )
      .describe('At most 1,000 files. Empty until the server has all of the content.'),
  })
  .meta({ id: 'FileList' });
export type FileList = z.infer<typeof FileList>;

export const DownloadSettings = TorrentSettings.extend({
  ratio: z
    .number()
    .min(0)
    .max(10_000)
    .optional()
    .describe('Replaces the ratio of the seedbox for this torrent.'),
}).meta({ id: 'DownloadSettings' });
export type DownloadSettings = z.infer<typeof DownloadSettings>;

const Remedy = z.enum(['download', 'overwrite']);

export const DownloadRetry = z
  .strictObject({
    folder: z
      .string()
      .min(1)
      .max(4_096)
      .optional()
      .describe('Another folder for the content, or the path of the content itself. Skep moves no files.'),
    allow: Remedy.optional().describe(
      '`download` fetches what a finished torrent has lost. `overwrite` also replaces the pieces that differ in existing files.',
    ),
  })
  .meta({ id: 'DownloadRetry' });
export type DownloadRetry = z.infer<typeof DownloadRetry>;

const SourceView = z.object({
  url: z.string().describe('Scheme, host and port. The rest may hold a passkey.'),
  state: z.enum(['waiting', 'working', 'refused', 'failed', 'unsupported']),
  peers: z.int().optional().describe('Number of peers in a tracker’s last answer.'),
  message: z.string().optional().describe('The refusal, the warning or the reason for the failure.'),
});

export const DownloadDetail = z
  .object({
    files: z
      .array(z.object({ path: z.string(), lengthBytes: z.number(), haveBytes: z.number() }))
      .describe('The first 1,000 selected files.'),
    peers: z.array(
      z.object({
        address: z.string(),
        share: z.number().describe('The part of the pieces that the peer has, from 0 to 1.'),
        downloadRate: z.number().describe('Bytes per second from the peer.'),
        uploadRate: z.number().describe('Bytes per second to the peer.'),
      }),
    ),
    trackers: z.array(SourceView).describe('Empty while the torrent does not look for peers.'),
    webSeeds: z.array(SourceView),
  })
  .meta({ id: 'DownloadDetail' });
export type DownloadDetail = z.infer<typeof DownloadDetail>;

export const DownloadView = TorrentHolding.extend({
  magnet: z.string(),
  path: z.string().describe('The place of the content on disk.'),
  settings: DownloadSettings,
  remedy: Remedy.optional().describe(
    'The value of `allow` with which a retry overcomes the problem in `message`.',
  ),
  warnings: z
    .array(z.string())
    .optional()
    .describe('Problems that do not stop the torrent, such as a tracker’s refusal.'),
  stalledMs: z.number().optional().describe('How long an unfinished download has received nothing.'),
}).meta({ id: 'Download', description: 'A torrent of the seedbox.' });
export type DownloadView = z.infer<typeof DownloadView>;

export const SeedboxSettings = TorrentSettings.omit({ stopped: true })
  .extend({
    folder: z.string().min(1).max(4_096).describe('Absolute path of the folder for new downloads.'),
    watchFolder: z
      .string()
      .min(1)
      .max(4_096)
      .optional()
      .describe('Absolute path of a folder. The seedbox adds each .torrent file that appears in it.'),
    ratio: z
      .number()
      .min(0)
      .max(10_000)
      .default(0)
      .describe('A complete torrent stops when it has uploaded this many times its size. 0 means never.'),
  })
  .meta({ id: 'SeedboxSettings', description: 'The rate limits apply to all torrents together.' });
export type SeedboxSettings = z.infer<typeof SeedboxSettings>;

const cluster = z.object({ cluster: ClusterName });
const clusterTorrent = cluster.extend({ infoHash: InfoHash });
const download = z.object({ infoHash: InfoHash });
const read = { method: 'GET', access: 'viewer', status: 200 } as const;
const replace = { method: 'PUT', access: 'admin', status: 200 } as const;

export const fileEndpoints = {
  uploadPart: endpoint({
    ...replace,
    path: '/v1/uploads/{upload}',
    isAudited: false,
    summary: 'Stores one part of a file that you want to share. You choose the id. A retry is safe.',
    params: z.object({ upload: UploadId }),
    body: UploadPart,
    response: z.object({ lengthBytes: z.number() }),
  }),
  storePack: endpoint({
    method: 'POST',
    path: '/v1/packs',
    access: 'admin',
    summary:
      'Stores a pack, which is a .tar.gz file of a group’s `files`. Pass the response as `packs` to a run, a study or a cluster. A retry is safe.',
    body: 'application/gzip',
    status: 201,
    response: Packs,
  }),
  hasPack: endpoint({
    ...read,
    path: '/v1/packs/{pack}',
    access: 'admin',
    summary: 'Says whether the pack with this SHA-256 is stored, so that you can skip its upload.',
    params: z.object({ pack: Sha256 }),
    response: z.object({ isStored: z.boolean() }),
  }),
  listPath: endpoint({
    method: 'POST',
    path: '/v1/path-listings',
    access: 'admin',
    summary: 'Lists the files that an import or a download of this path would share. It shares nothing.',
    body: z.strictObject({ path: ServerPath }),
    status: 200,
    response: PathListing,
  }),
  importTorrent: endpoint({
    method: 'POST',
    path: '/v1/clusters/{cluster}/imports',
    access: 'admin',
    summary:
      'Makes all peers download a torrent. The control API seeds a path or an upload to them. A retry is safe.',
    params: cluster,
    body: TorrentSource,
    status: 201,
    response: TorrentView,
  }),
  setTorrentSettings: endpoint({
    ...replace,
    path: '/v1/clusters/{cluster}/torrents/{infoHash}/settings',
    summary: 'Stops, resumes or limits a torrent on every node.',
    params: clusterTorrent,
    body: TorrentSettings,
    response: TorrentView,
  }),
  copyTorrent: endpoint({
    ...replace,
    path: '/v1/clusters/{cluster}/torrents/{infoHash}/copy',
    summary:
      'Copies a torrent’s content from the peers to the control API. Repeat the call until it lists files.',
    params: clusterTorrent,
    query: z.object({
      offset: z.coerce.number().int().min(0).default(0).describe('The number of files to skip.'),
    }),
    response: FileList,
  }),
  getFile: endpoint({
    ...read,
    path: '/v1/files/{ticket}',
    access: 'anyone',
    summary: 'Returns a file. Take the URL from a file list.',
    params: z.object({ ticket: z.string().max(400) }),
    response: 'application/octet-stream',
  }),
  listDownloads: endpoint({
    ...read,
    path: '/v1/downloads',
    summary: 'Lists the torrents of the seedbox, oldest first.',
    response: z.array(DownloadView),
  }),
  addDownload: endpoint({
    method: 'POST',
    path: '/v1/downloads',
    access: 'admin',
    summary:
      'Makes the seedbox download a torrent, or share a path or an upload. A known torrent gains what is new.',
    body: TorrentSource,
    status: 201,
    response: DownloadView,
  }),
  setDownloadSettings: endpoint({
    ...replace,
    path: '/v1/downloads/{infoHash}/settings',
    summary: 'Stops, resumes or limits a torrent of the seedbox.',
    params: download,
    body: DownloadSettings,
    response: DownloadView,
  }),
  retryDownload: endpoint({
    method: 'POST',
    path: '/v1/downloads/{infoHash}/retry',
    access: 'admin',
    summary:
      'Starts a torrent of the seedbox again, in another folder or with the permission to write if you say so.',
    params: download,
    body: DownloadRetry,
    status: 200,
    response: DownloadView,
  }),
  removeDownload: endpoint({
    method: 'DELETE',
    path: '/v1/downloads/{infoHash}',
    access: 'admin',
    summary: 'Removes a torrent from the seedbox. Its data stays on disk.',
    params: download,
    status: 204,
    response: 'none',
  }),
  getDownloadDetail: endpoint({
    ...read,
    path: '/v1/downloads/{infoHash}/detail',
    summary: 'Returns the files, peers, trackers and web seeds of a torrent of the seedbox.',
    params: download,
    response: DownloadDetail,
  }),
  getDownloadPieces: endpoint({
    ...read,
    path: '/v1/downloads/{infoHash}/pieces',
    summary: 'Returns the pieces that the seedbox has.',
    params: download,
    response: PieceMap,
  }),
  listDownloadFiles: endpoint({
    ...read,
    path: '/v1/downloads/{infoHash}/files',
    access: 'admin',
    summary: 'Lists the files of a complete torrent of the seedbox.',
    params: download,
    response: FileList,
  }),
  getSeedboxSettings: endpoint({
    ...read,
    path: '/v1/seedbox',
    summary: 'Returns the folders and limits of the seedbox.',
    response: SeedboxSettings,
  }),
  setSeedboxSettings: endpoint({
    ...replace,
    path: '/v1/seedbox',
    summary: 'Replaces the folders and limits of the seedbox.',
    body: SeedboxSettings,
    response: SeedboxSettings,
  }),
} as const;
