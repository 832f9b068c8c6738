/** The HTTP calls of an index node. No call accepts rows: a sender must show the info dictionary. */
import type { Address, Host, HttpHandler } from '@skep/host';
import { SerialQueue } from '@skep/host/timing';
import { MetainfoError, parseInfo, type TorrentInfo } from '../metainfo/index.ts';
import { errorStatus, IndexError, rethrowBugs } from './errors.ts';
import { readBody } from './http.ts';
import {
  decodeHashes,
  encodeChanges,
  encodeHashes,
  encodeResults,
  encodeRows,
  HASH_BYTES,
  MAX_FETCHED,
  MAX_LIST_BYTES,
  MAX_LISTED,
  MAX_UPLOAD_BYTES,
  PREFIX_BYTES,
  type Progress,
} from './messages.ts';
import type { Quota } from './quota.ts';
import type { IndexStore } from './store.ts';

/** The limit on connections is not enough, because a caller can hang up and leave its write waiting. */
const MAX_WAITING_WRITES = 128;

interface Components {
  readonly host: Host;
  readonly store: IndexStore;
  readonly quota: Quota;
  readonly progress: Progress;
}

/** Creates the handler. It answers an announcement or upload only after the store has written it to disk. */
export function createHandler(components: Components): HttpHandler {
  const writes = new SerialQueue();
  return (request, remote) =>
    route({ ...components, writes }, request, remote).catch((error: unknown) => {
      rethrowBugs(error);
      if (error instanceof IndexError)
        return new Response(error.message, { status: errorStatus[error.code] });
      // The error's own message would reveal a local path.
      const status = error.code === 'disk-full' ? errorStatus.full : errorStatus.unavailable;
      return new Response('The index node cannot use its disk. Try another one.', { status });
    });
}

async function route(
  { host, store, quota, progress, writes }: Components & { writes: SerialQueue },
  request: Request,
  remote: Address,
): Promise<Response> {
  // Otherwise any web page could upload through a browser that has an exempt address.
  if (request.headers.has('origin'))
    throw new IndexError('bad-message', 'Index nodes do not serve web pages.');
  const { pathname, searchParams: query } = new URL(request.url);
  const { isCaughtUp } = progress;
  const read = (maxBytes: number) => readBody(host.clock, request, maxBytes);
  const write = <T>(work: () => Promise<T>) => {
    if (writes.length >= MAX_WAITING_WRITES)
      throw new IndexError('unavailable', 'The index node is busy. Try another one.');
    return writes.run(work);
  };
  const width = numberIn(query, 'width') === PREFIX_BYTES ? PREFIX_BYTES : HASH_BYTES;

  switch (`${request.method} ${pathname}`) {
    case 'POST /announce': {
      const infoHashes = decodeHashes(await read(MAX_LIST_BYTES), MAX_LISTED);
      const renewals = infoHashes.map((infoHash) => ({ infoHash, ageMs: 0 }));
      return answer(encodeHashes(await write(() => store.merge(renewals))));
    }
    case 'POST /info':
      await quota.run(
        remote.host,
        () => read(MAX_UPLOAD_BYTES),
        (bytes) =>
          write(() => {
            quota.admit(remote.host, host.compute.hash('sha1', bytes), bytes.length);
            return store.add([parsePublicInfo(host, bytes)]);
          }),
      );
      return new Response(null, { status: 204 });
    case 'GET /search':
      return answer(
        encodeResults({ ...store.search(query.get('q') ?? '', numberIn(query, 'before')), isCaughtUp }),
      );
    case 'GET /changes': {
      const position = { store: query.get('store') ?? '', after: numberIn(query, 'after') ?? 0 };
      return answer(encodeChanges({ ...store.changes(position), isCaughtUp }, width));
    }
    case 'POST /rows': {
      const infoHashes = decodeHashes(await read(MAX_LIST_BYTES), MAX_FETCHED, width);
      return answer(encodeRows(store.rows(infoHashes)));
    }
    default:
      return new Response('An index node has no such call.', { status: 404 });
  }
}

function parsePublicInfo(host: Host, bytes: Uint8Array): TorrentInfo {
  try {
    const info = parseInfo(host.compute, bytes);
    if (info.private) throw new IndexError('private', 'Index nodes do not list private torrents.');
    if (info.format === 'v2')
      throw new IndexError('bad-message', 'Index nodes list no torrents that are only v2.');
    return info;
  } catch (error) {
    throw error instanceof MetainfoError ? new IndexError('bad-message', error.message) : error;
  }
}

function numberIn(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name);
  if (text === null) return undefined;
  if (!/^\d{1,16}$/.test(text)) throw new IndexError('bad-message', `'${name}' must be a whole number.`);
  return Number(text);
}

function answer(body: Uint8Array): Response {
  return new Response(body as Uint8Array<ArrayBuffer>, {
    headers: { 'content-type': 'application/octet-stream' },
  });
}
