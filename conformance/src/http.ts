/** A small HTTP server. The Host's own server would reject a malformed request before a case could show it. */

import type { TcpConnection, TcpHandler } from '@skep/host';
import { concatBytes } from '@skep/host/bytes';
import type { Exchange } from './exchange.ts';
import { type Torrent, utf8 } from './torrent.ts';
import { readable } from './wire.ts';

export interface HttpRequest {
  /** The path and the query, with one character per byte. */
  readonly target: string;
  readonly range: string | undefined;
}

export interface HttpResponse {
  /** @default '200 OK' */
  readonly status?: string;
  readonly headers?: readonly string[];
  readonly body: Uint8Array;
}

const MAX_SHOWN_BYTES = 300;

export function serveHttp(
  connection: TcpConnection,
  { name, exchange }: { readonly name: string; readonly exchange: Exchange },
  respond: (request: HttpRequest) => HttpResponse,
): TcpHandler {
  function handle(head: string): void {
    const [line = ''] = head.split(/\r?\n/);
    const header = (field: string) => new RegExp(`^${field}: *(.*)`, 'im').exec(head)?.[1];
    const range = header('range');
    exchange.note(`client → ${name}`, range ? `${line}, Range: ${range}` : line);
    const [, method, target, version] = /^(GET|HEAD) (\/[!-~]*) HTTP\/(1\.[01])$/.exec(line) ?? [];
    if (target === undefined)
      return void exchange.fail(
        'The HTTP request is invalid. A URL must escape spaces and bytes outside ASCII.',
      );
    const { status = '200 OK', headers = [], body } = respond({ target, range });
    const shown = body.length > MAX_SHOWN_BYTES ? `${body.length} bytes` : readable(body);
    exchange.note(`${name} → client`, `${status}: ${shown}`);
    const isLast = version === '1.0' || /close/i.test(header('connection') ?? '');
    const lines = [`HTTP/1.1 ${status}`, `Content-Length: ${body.length}`, ...headers];
    if (isLast) lines.push('Connection: close');
    connection.send(concatBytes([utf8(`${lines.join('\r\n')}\r\n\r\n`), method === 'GET' ? body : utf8('')]));
    if (isLast) connection.close();
  }

  return {
    onBytes(view) {
      const heads = Array.from(view, (byte) => String.fromCharCode(byte))
        .join('')
        .split(/\r?\n\r?\n/);
      const unfinished = heads.pop()!;
      heads.forEach(handle);
      return view.length - unfinished.length;
    },
    onClose() {},
  };
}

/** Decodes the `%xx` escapes of a URL. */
export const unescaped = (text: string): Uint8Array =>
  Uint8Array.from(text.match(/%[0-9a-f]{2}|./gi) ?? [], (part) =>
    part.length === 3 ? Number.parseInt(part.slice(1), 16) : part.charCodeAt(0),
  );

/** Answers as an ordinary web server that has the torrent's files in the folder `/files/`. */
export function webFile({ name, files }: Torrent, { target, range }: HttpRequest): HttpResponse {
  const wanted = new TextDecoder().decode(unescaped(target.split('?')[0]!));
  const file = files.find(({ path }) => wanted === `/files/${path ? `${name}/${path}` : name}`);
  if (file === undefined) return { status: '404 Not Found', body: utf8('no such file') };
  const [, first, last] = /^bytes=(\d+)-(\d+)?$/.exec(range ?? '') ?? [];
  if (first === undefined) return { headers: ['Accept-Ranges: bytes'], body: file.bytes };
  const body = file.bytes.subarray(Number(first), Number(last ?? Infinity) + 1);
  if (body.length === 0) return { status: '416 Range Not Satisfiable', body };
  const part = `${first}-${Number(first) + body.length - 1}/${file.bytes.length}`;
  return { status: '206 Partial Content', headers: [`Content-Range: bytes ${part}`], body };
}
