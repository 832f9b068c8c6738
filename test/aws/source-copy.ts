import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../tools/current-build.ts';

/** These entries of node_modules are relative links to workspaces. In the copy, they must lead to the copied ones. */
const workspaceLinks = ['@skep', 'skep'];

/** Copies the repository into a new folder below `parent`, so that a test can change its code. Returns that folder. */
export function copySource(parent: string): string {
  const folder = mkdtempSync(join(parent, 'source-'));
  const copy = (path: string) =>
    cpSync(join(root, path), join(folder, path), { recursive: true, verbatimSymlinks: true });
  const listing = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
  const paths = execFileSync('git', listing, { cwd: root, encoding: 'utf8' }).split('\0').filter(Boolean);
  // Git still lists a deleted file until the deletion is staged.
  for (const path of paths) if (existsSync(join(root, path))) copy(path);
  mkdirSync(join(folder, 'node_modules'));
  for (const name of readdirSync(join(root, 'node_modules'))) {
    const path = join('node_modules', name);
    if (workspaceLinks.includes(name)) copy(path);
    else symlinkSync(join(root, path), join(folder, path));
  }
  return folder;
}
