/** Builds the dashboard as one HTML file. Only the build step and tests run this. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { endpoints } from '@skep/contract/api/endpoints';
import * as esbuild from 'esbuild';

const pathOf = (relative: string) => join(import.meta.dirname, relative);

/** Rejects if the sources have an error. */
export function dashboardHtml(): Promise<string> {
  return bundlePage(pathOf('../app/main.tsx'), pathOf('../app/styles/index.css'));
}

/** Builds one HTML file from a script that uses the dashboard's parts. It sees `constants` as globals. */
export async function bundlePage(script: string, styles: string, constants: object = {}): Promise<string> {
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
