/**
 * Provides the dashboard as one HTML file. A clone builds it from `../app` on demand. Packs and container images
 * have no build tools, so they contain the result as `page.html`.
 */
import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { endpoints } from '@skep/contract/endpoints';

/** Resolved by name, because this module can be part of a bundle in another folder. */
const pathOf = (relative: string) => fileURLToPath(new URL(relative, import.meta.resolve('@skep/dashboard')));

/** Rejects if the sources have an error. */
export async function dashboardHtml(): Promise<string> {
  if (existsSync(pathOf('page.html'))) return readFileSync(pathOf('page.html'), 'utf8');
  return bundlePage(pathOf('../app/main.tsx'), pathOf('../app/styles/index.css'));
}

/**
 * Builds one HTML file from a script that uses the dashboard's parts. It sees each of `constants` as a global.
 * It leaves esbuild's child process running, because other builds may be using it.
 */
export async function bundlePage(script: string, styles: string, constants: object = {}): Promise<string> {
  const esbuild = await import('esbuild');
  const routes = Object.entries(endpoints).map(([name, { method, path, response }]) => [
    name,
    { method, path, response: typeof response === 'string' ? response : undefined },
  ]);
  const globals = Object.entries({ ...constants, SKEP_ROUTES: Object.fromEntries(routes) });
  const { outputFiles } = await esbuild.build({
    entryPoints: [script, styles],
    define: Object.fromEntries(globals.map(([name, value]) => [name, JSON.stringify(value)])),
    ...{ bundle: true, minify: true, format: 'iife', target: 'es2023', legalComments: 'eof' },
    ...{ outdir: 'page', write: false, logLevel: 'silent' },
  });
  const textOf = (extension: string) => outputFiles.find(({ path }) => path.endsWith(extension))!.text;
  return readFileSync(pathOf('../app/index.html'), 'utf8')
    .replace('<!-- styles -->', () => `<style>${textOf('.css')}</style>`)
    .replace('<!-- script -->', () => `<script>${textOf('.js')}</script>`);
}
