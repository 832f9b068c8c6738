/**
 * Provides the playground as the files of a static site. A clone builds them on demand. Packs have no sources for
 * that, so they contain the result in `site/`.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { bundlePage } from '@skep/dashboard';
import type { BuildOptions, Plugin } from 'esbuild';

/** Resolved by name, because this module can be part of a bundle in another folder. */
const pathOf = (relative: string) =>
  fileURLToPath(new URL(relative, import.meta.resolve('@skep/playground')));

/** Replaces the simulator's two modules that need Node. */
const withoutNode: Plugin = {
  name: 'without-node',
  setup(build) {
    build.onResolve({ filter: /^node:crypto$/ }, () => ({ path: pathOf('../worker/crypto.ts') }));
    build.onResolve({ filter: /\/real-world-trap\.ts$/ }, () => ({ path: pathOf('../worker/no-trap.ts') }));
  },
};

/** Modules that no cluster in the playground calls. Leaving them out keeps the page within its size limit. */
const UNUSED = [
  /\/(utp\/socket|port-mapping\/index|web-seed-source|tracker\/server|local\/index)\.ts$/,
  /^\.\/(aria2|custom|libtorrent|qbittorrent|transmission)\.ts$/,
  /^(@skep\/contract\/openapi|@noble\/ed25519)$/,
];

const withoutUnused: Plugin = {
  name: 'without-unused',
  setup(build) {
    for (const filter of UNUSED) build.onResolve({ filter }, () => ({ path: 'unused', namespace: 'unused' }));
    // esbuild accepts any named import from a CommonJS module. The DHT sets `hashes.sha512` when it loads.
    build.onLoad({ filter: /./, namespace: 'unused' }, () => ({
      contents: 'module.exports = { hashes: {} }',
    }));
  },
};

/**
 * Returns the site's files by name. `index.html` works alone, even without a web server. Only scenarios with index
 * nodes load the others. Rejects if the sources have an error.
 */
export async function playgroundFiles(): Promise<Map<string, Uint8Array>> {
  const site = pathOf('site');
  if (existsSync(site))
    return new Map(readdirSync(site).map((name) => [name, readFileSync(`${site}/${name}`)]));
  const esbuild = await import('esbuild');
  async function bundle(entry: string, options: BuildOptions) {
    const { outputFiles } = await esbuild.build({
      entryPoints: [pathOf(entry)],
      ...{ bundle: true, minify: true, target: 'es2024', legalComments: 'eof', logLevel: 'silent' },
      ...{ ...options, write: false },
    });
    return outputFiles[0]!;
  }
  const [worker, sqlite] = await Promise.all([
    bundle('../worker/main.ts', {
      plugins: [withoutNode, withoutUnused],
      inject: [pathOf('../worker/globals.ts')],
    }),
    bundle('../worker/sqlite.ts', { format: 'esm' }),
  ]);
  const page = await bundlePage(pathOf('../app/main.tsx'), pathOf('../app/styles.css'), {
    SKEP_WORKER: worker.text,
  });
  const wasm = fileURLToPath(import.meta.resolve('@sqlite.org/sqlite-wasm/sqlite3.wasm'));
  return new Map([
    ['index.html', new TextEncoder().encode(page)],
    ['sqlite.js', sqlite.contents],
    ['sqlite3.wasm', readFileSync(wasm)],
  ]);
}

/** Writes the site to a folder, and returns the names of its files. It replaces files with those names. */
export async function writePlayground(folder: string): Promise<string[]> {
  const files = await playgroundFiles();
  mkdirSync(folder, { recursive: true });
  for (const [name, content] of files) writeFileSync(`${folder}/${name}`, content);
  return [...files.keys()];
}
