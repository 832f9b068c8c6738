/**
 * The dashboard and the API reference (Swagger UI). Their Content Security Policy allows only their own
 * scripts, and connections only to this server.
 */

import type { Compute } from '@skep/host';
import { toBase64 } from '@skep/host/bytes';

export interface Pages {
  readonly dashboard: () => Response;
  readonly docs: () => Response;
  /** Serves a Swagger UI asset. */
  readonly swaggerUi: (name: SwaggerUiFile) => Response;
}

/** The files that docs.html loads, with their media types. */
export const swaggerUiFiles = {
  'swagger-ui.css': 'text/css',
  'swagger-ui-bundle.js': 'text/javascript',
} as const;
export type SwaggerUiFile = keyof typeof swaggerUiFiles;

const CHUNK_BYTES = 64 * 1_024;

/** Creates the pages from HTML, which may have inline scripts and styles. `readSwaggerUi` loads an asset. */
export function createPages(
  compute: Pick<Compute, 'hash'>,
  html: { readonly dashboard: string; readonly docs: string },
  readSwaggerUi: (name: SwaggerUiFile) => string,
): Pages {
  // The assets are large, so load them on first use and cache them.
  const files = new Map<SwaggerUiFile, Uint8Array<ArrayBuffer>>();
  const fileOf = (name: SwaggerUiFile): Uint8Array<ArrayBuffer> => {
    const bytes = files.get(name) ?? new TextEncoder().encode(readSwaggerUi(name));
    files.set(name, bytes);
    return bytes;
  };
  return {
    dashboard: page(compute, html.dashboard),
    docs: page(compute, html.docs, { script: "'self'", style: "'self' 'unsafe-inline'" }),
    swaggerUi: (name) =>
      new Response(inChunks(fileOf(name)), { headers: { 'content-type': swaggerUiFiles[name] } }),
  };
}

/** The dashboard as `skep run` serves it. It shows reports in a frame, which inherits its policy for styles. */
export function commandPage(compute: Pick<Compute, 'hash'>, html: string): () => Response {
  return page(compute, html, { style: "'unsafe-inline'" });
}

/** Streams a file, so that a slow client costs one chunk of memory instead of a full copy. */
export function inChunks(bytes: Uint8Array): ReadableStream<Uint8Array> {
  let at = 0;
  return new ReadableStream(
    {
      pull(controller) {
        if (at >= bytes.length) return controller.close();
        controller.enqueue(bytes.subarray(at, at + CHUNK_BYTES));
        at += CHUNK_BYTES;
      },
    },
    { highWaterMark: 0 },
  );
}

/** The page's policy allows its inline scripts and styles, plus `sources`. */
function page(
  compute: Pick<Compute, 'hash'>,
  html: string,
  sources: { readonly script?: string; readonly style?: string } = {},
): () => Response {
  const hashes = (tag: string): string =>
    [...html.matchAll(new RegExp(`<${tag}>([\\s\\S]*?)</${tag}>`, 'g'))]
      .map(([, text]) => `'sha256-${toBase64(compute.hash('sha256', new TextEncoder().encode(text)))}'`)
      .join(' ');
  const allowed = (tag: 'script' | 'style') =>
    [sources[tag], hashes(tag)].filter(Boolean).join(' ') || "'none'";
  const policy = [
    "default-src 'none'",
    `script-src ${allowed('script')}`,
    // Browsers ignore 'unsafe-inline' beside a hash.
    `style-src ${sources.style ?? allowed('style')}`,
    "connect-src 'self'",
    "img-src 'self' data: blob:",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ');
  const headers = {
    'content-type': 'text/html; charset=utf-8',
    'content-security-policy': policy,
    'referrer-policy': 'no-referrer',
    'x-content-type-options': 'nosniff',
  };
  const bytes = new TextEncoder().encode(html);
  return () => new Response(inChunks(bytes), { headers });
}
