/** Builds the dashboard as one HTML file. Only the build step and tests run this. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { endpoints } from '@skep/contract/api/endpoints';
import * as esbuild from 'esbuild';

const app = join(import.meta.dirname, '../app');

/** Rejects if the sources have an error. */
export function buildDashboard(): Promise<string> {
  return bundlePage(join(app, 'main.tsx'), join(app, 'styles/index.css'));
}

/** Builds a page from a script that uses the dashboard's parts. It sees `constants` as globals. */
export async function bundlePage(script: string, styles: string, constants: object = {}): Promise<string> {
  const routes = Object.entries(endpoints).map(([name, { method, path, access, response }]) => [
    name,
    { method, path, access, response: typeof response === 'string' ? response : undefined },
  ]);
  const globals = Object.entries({ ...constants, SKEP_ROUTES: Object.fromEntries(routes) });
  const imports = [styles, script].map((path) => `import ${JSON.stringify(path)};`);
  const { outputFiles } = await esbuild.build({
    absWorkingDir: app,
    stdin: { contents: imports.join('\n'), resolveDir: app },
    define: Object.fromEntries(globals.map(([name, value]) => [name, JSON.stringify(value)])),
    bundle: true,
    minify: true,
    format: 'iife',
    target: 'es2023',
    legalComments: 'eof',
    outdir: 'page',
    write: false,
    logLevel: 'silent',
  });
  const textOf = (extension: string) => outputFiles.find(({ path }) => path.endsWith(extension))!.text;
  return readFileSync(join(app, 'index.html'), 'utf8')
    .replace('<!-- styles -->', () => `<style>${textOf('.css')}</style>`)
    .replace('<!-- script -->', () => `<script>${textOf('.js')}</script>`);
}
