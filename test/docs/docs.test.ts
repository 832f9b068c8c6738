import { execFileSync } from 'node:child_process';
import { existsSync, globSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { renderReference } from '../../tools/docs.ts';

const root = join(import.meta.dirname, '../..');
const readProse = (path: string) => readFileSync(path, 'utf8').replace(/```.*?```/gs, '');

/** The anchors that GitHub creates for a page's headings. */
function anchors(path: string): string[] {
  const headings = readProse(path).match(/(?<=^#+ ).*/gm) ?? [];
  return headings.map((heading) =>
    heading
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}

function isBroken(page: string, link: string): boolean {
  const [file, anchor] = link.split('#');
  const target = file ? join(dirname(page), file) : page;
  if (!existsSync(target)) return true;
  return anchor !== undefined && target.endsWith('.md') && !anchors(target).includes(anchor);
}

it('the generated reference is up to date', async () => {
  for (const [path, text] of await renderReference()) {
    expect(readFileSync(path, 'utf8'), `${path} is out of date. Run npm run docs.`).toBe(text);
  }
});

it("the index of the docs lists each page, because the site's sidebar comes from it", () => {
  const listed = readProse(join(root, 'docs/README.md')).match(/(?<=^- \[.+?\]\()[^)]+/gm)!;
  const pages = globSync('**/*.md', { cwd: join(root, 'docs') });
  expect(pages.filter((page) => !listed.includes(page))).toEqual(['README.md']);
});

it('relative links in Markdown files point to existing files and headings', () => {
  const pages = globSync('**/*.md', { cwd: root, exclude: ['**/node_modules', '**/dist', '**/cdk.out'] });
  expect(pages).toContain('README.md');
  const broken = pages.flatMap((page) => {
    const path = join(root, page);
    const links = readProse(path).match(/(?<=\]\(|^\[.+\]: |(?:src|href)=")(?!\w+:)[^\s)"]+/gm) ?? [];
    return links.filter((link) => isBroken(path, link)).map((link) => `${page}: ${link}`);
  });
  expect(broken).toEqual([]);
});

it('the pages and headings that messages, help texts and comments name exist', () => {
  const files = ['.', ':!test/compatibility/fixtures', ':!docs/results/data'];
  const pattern = String.raw`(?<![\w/])(\.\./)*docs/[\w/-]+\.md(#[\w-]+)?`;
  const grep = ['grep', '--untracked', '--only-matching', '--perl-regexp', '-I', pattern, '--', ...files];
  const mentions = execFileSync('git', grep, { cwd: root, encoding: 'utf8' }).trim().split('\n');
  expect(mentions).toContain(
    'cli/src/commands/cluster/restore.ts:docs/how-to/keep-data.md#carry-a-file-over',
  );
  const pathIn = (mention: string) => mention.split(':')[1]!.replaceAll('../', '');
  expect(mentions.filter((mention) => isBroken(join(root, 'README.md'), pathIn(mention)))).toEqual([]);
});

it('the pages that the reference of fields and commands names without a folder exist', async () => {
  const names = globSync('**/*.md', { cwd: join(root, 'docs') }).map((page) => basename(page));
  // Skep writes these files.
  const known = [...names, 'finding.md', 'summary.md'];
  const generated = [...(await renderReference()).values()].join().replace(/\]\(.*?\)/g, '');
  expect(generated.match(/[\w-]+\.md\b/g)!.filter((name) => !known.includes(name))).toEqual([]);
});
