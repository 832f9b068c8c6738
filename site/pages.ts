/** Says which files of the repository are on the site. They keep their paths, so relative links stay valid. */
import { existsSync, globSync } from 'node:fs';
import { join } from 'node:path';

const {
  SITE_BASE = '',
  GITHUB_SERVER_URL = 'https://github.com',
  GITHUB_REPOSITORY,
  GITHUB_SHA = 'HEAD',
} = process.env;

export const root = join(import.meta.dirname, '..');
export const stage = join(import.meta.dirname, '.pages');
export const dist = join(import.meta.dirname, 'dist');
export const base = join('/', SITE_BASE, '/');
export const repository = GITHUB_REPOSITORY && `${GITHUB_SERVER_URL}/${GITHUB_REPOSITORY}`;

export const pages = globSync(
  [
    '*.md',
    'docs/**/*.md',
    '{examples,examples/*,p2p-core,bindings/python,control-api,lambdas,node-agent}/README.md',
    'tools/bench/RESULTS.md',
  ],
  { cwd: root },
);
/** The site serves these files unchanged. */
export const downloads = globSync('docs/**/*.{pdf,html,csv,json}', { cwd: root });

export const pageOf = (path: string) => path.replace(/README\.md$/, 'index.md');

/** The attributes of a link from a page in `folder`. A link to a missing file stays, so that the build reports it. */
export function linkFrom(folder: string, href: string): { href?: string; target?: string } {
  const [file, hash = ''] = href.split(/(?=#)/) as [string, string?];
  const path = join(folder, file);
  if (/^(\w+:|#)/.test(href) || !existsSync(join(root, path))) return { href };
  if (pages.includes(path)) return { href: `/${pageOf(path)}${hash}` };
  // With a target, VitePress leaves the link to the browser, and does not add the base.
  if (downloads.includes(path)) return { href: base + path, target: '_self' };
  return repository ? { href: `${repository}/blob/${GITHUB_SHA}/${path}${hash}` } : {};
}
