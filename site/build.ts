/**
 * `npm run site` writes the docs, the API reference of the libraries and the playground to site/dist.
 *
 * SITE_BASE is the site's path on its server, such as /skep/. In GitHub Actions, links to source files lead to the
 * commit that is being built. Elsewhere, set GITHUB_REPOSITORY to OWNER/NAME, or those links become plain text.
 */
import { cpSync, globSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { writePlayground } from '@skep/playground';
import { Application } from 'typedoc';
import type { PluginOptions } from 'typedoc-plugin-markdown';
import { build } from 'vitepress';
import { brokenLinks } from './links.ts';
import { base, dist, downloads, pageOf, pages, root, stage } from './pages.ts';

/** VitePress finds Vue only for pages inside its own folder, so it gets a copy of them. */
function copyPages(): void {
  for (const path of pages) cpSync(join(root, path), join(stage, pageOf(path)));
  for (const path of globSync('docs/**/*.{svg,png,gif}', { cwd: root }))
    cpSync(join(root, path), join(stage, path));
  for (const path of downloads) cpSync(join(root, path), join(stage, 'public', path));
}

async function writeApiReference(): Promise<void> {
  const stable = readFileSync(join(root, 'p2p-core/public-names.txt'), 'utf8').match(/^@.*/gm)!;
  // The folder of each entry point, and the name by which a user imports it.
  const folders = new Map(stable.map((name) => [name.replace('@skep/p2p-core', 'p2p-core/src'), name]));
  folders.set('infra/lib', '@skep/infra');
  const layout: PluginOptions = {
    entryFileName: 'index',
    hidePageHeader: true,
    hideBreadcrumbs: true,
    // TypeDoc and VitePress number equal headings differently, so TypeDoc gets its own anchors.
    useHTMLAnchors: true,
    anchorPrefix: 'api-',
    useCodeBlocks: true,
    sanitizeComments: true,
    parametersFormat: 'table',
    propertiesFormat: 'table',
    typeDeclarationFormat: 'table',
  };
  const typedoc = await Application.bootstrapWithPlugins({
    ...layout,
    name: 'Library API',
    entryPoints: [...folders.keys()].map((folder) => join(root, folder, 'index.ts')),
    tsconfig: join(import.meta.dirname, 'tsconfig.json'),
    plugin: ['typedoc-plugin-markdown'],
    router: 'module',
    out: join(stage, 'api'),
    readme: 'none',
    disableSources: true,
    // `npm run check` checks the types, with a newer TypeScript than TypeDoc supports.
    skipErrorChecking: true,
    validation: { notExported: false, notDocumented: true },
    requiredToBeDocumented: ['Class', 'Interface', 'Function', 'TypeAlias', 'Variable'],
    // The constructs inherit many members from the CDK.
    excludeExternals: true,
  });
  const project = await typedoc.convert();
  if (project === undefined) throw new Error('TypeDoc failed. See its messages above.');
  for (const module of project.children!) module.name = folders.get(module.name)!;
  typedoc.validate(project);
  if (typedoc.logger.hasWarnings()) throw new Error('The API reference has gaps. See the warnings above.');
  await typedoc.generateOutputs(project);
}

rmSync(stage, { recursive: true, force: true });
copyPages();
await writeApiReference();
await writePlayground(join(stage, 'public/playground'));
await build(import.meta.dirname);

const broken = brokenLinks(dist, base);
if (broken.length > 0) {
  console.error(`These links are broken. Correct them in the Markdown files.\n${broken.join('\n')}`);
  process.exit(1);
}
console.log(`The site is in ${dist}. To look at it, run: npm run preview --prefix site`);
