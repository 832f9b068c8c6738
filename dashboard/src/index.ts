/** Builds the dashboard as one HTML file, and one script per picture. Only the build step and tests run this. */
import { globSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { endpoints } from '@skep/contract/api/endpoints';
import * as esbuild from 'esbuild';

export interface Site {
  readonly html: string;
  /** The scripts of the pictures, by file name. The page expects them beside itself. */
  readonly pictures: Record<string, string>;
}

const app = join(import.meta.dirname, '../app');
const options = {
  bundle: true,
  minify: true,
  target: 'es2023',
  legalComments: 'eof',
  outdir: 'page',
  write: false,
  logLevel: 'silent',
} as const;
const textOf = (files: esbuild.OutputFile[], extension: string) =>
  files.find(({ path }) => path.endsWith(extension))?.text ?? '';

/** Building the catalogue of metrics looks like a side effect, so esbuild would keep it in a page without studies. */
const optionalCatalogue: esbuild.Plugin = {
  name: 'optional-catalogue',
  setup: ({ onResolve }) =>
    onResolve({ filter: /^@skep\/contract\/study\/metrics$/ }, ({ path }) => ({
      path: fileURLToPath(import.meta.resolve(path)),
      sideEffects: false,
    })),
};

/** Rejects if the sources have an error. */
export function buildDashboard(): Promise<Site> {
  return bundlePage(join(app, 'main.tsx'), join(app, 'styles/index.css'));
}

/** Builds a page from a script that uses the dashboard's parts. It sees `constants` as globals. */
export async function bundlePage(script: string, styles: string, constants: object = {}): Promise<Site> {
  const routes = Object.entries(endpoints).map(([name, { method, path, response }]) => [
    name,
    { method, path, response: typeof response === 'string' ? response : undefined },
  ]);
  const globals = Object.entries({ ...constants, SKEP_ROUTES: Object.fromEntries(routes) });
  const shared = new Set<string>();
  const pictures: Site['pictures'] = {};
  for (const name of globSync('*/index.tsx', { cwd: join(app, 'pictures') })
    .map(dirname)
    .sort())
    pictures[`picture-${name}.js`] = await bundlePicture(name, shared);
  // Imports are resolved in no fixed order, but every build must give the same page.
  const paths = [...shared].sort();
  const entry = [
    ...[script, styles].map((path) => `import ${JSON.stringify(path)};`),
    ...paths.map((path, place) => `import * as shared${place} from ${JSON.stringify(path)};`),
    `window.skepShared = { ${paths.map((path, place) => `${JSON.stringify(path)}: shared${place}`)} };`,
  ];
  const { outputFiles } = await esbuild.build({
    ...options,
    stdin: { contents: entry.join('\n'), resolveDir: app },
    define: Object.fromEntries(globals.map(([name, value]) => [name, JSON.stringify(value)])),
    format: 'iife',
    plugins: [optionalCatalogue],
  });
  const html = readFileSync(join(app, 'index.html'), 'utf8')
    .replace('<!-- styles -->', () => `<style>${textOf(outputFiles, '.css')}</style>`)
    .replace('<!-- script -->', () => `<script>${textOf(outputFiles, '.js')}</script>`);
  return { html, pictures };
}

/**
 * Builds a classic script, because a page that is a local file cannot load modules. A picture must use the page's
 * copies of Preact and of the page's modules, because they hold state. Their paths are added to `shared`.
 */
async function bundlePicture(name: string, shared: Set<string>): Promise<string> {
  const leaveToPage = ({ onResolve }: esbuild.PluginBuild) =>
    onResolve({ filter: /^(@?preact|\.)/ }, ({ path, resolveDir }) => {
      const file = path.startsWith('.') ? `./${relative(app, join(resolveDir, path))}` : path;
      if (/^\.\/(\.\.|pictures)/.test(file)) return undefined;
      shared.add(file);
      return { path: file, external: true };
    });
  const contents = `import * as view from './pictures/${name}/index.tsx'; loaded.view = view;`;
  const { outputFiles } = await esbuild.build({
    ...options,
    stdin: { contents, resolveDir: app },
    format: 'cjs',
    plugins: [{ name: 'leave-to-page', setup: leaveToPage }],
  });
  const code = `loaded.styles=${JSON.stringify(textOf(outputFiles, '.css'))};${textOf(outputFiles, '.js')}`;
  return `((loaded,require)=>{"use strict";${code}})(document.currentScript,(path)=>skepShared[path]);`;
}
