/**
 * Skep's version is that of `host/package.json`. npm, pip, Helm and the docs need their own copies, which
 * `npm run docs` writes.
 */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { version } from '@skep/host/version';
import { root } from './current-build.ts';

/** The files that state the version, and a pattern that matches it in them. */
const patterns = {
  '*/package.json': /(?<=^ {2}"version": ")[^"]+/gm,
  'package-lock.json': /(?<="name": "(?:skep|@skep\/.+)",\s+"version": ")[^"]+/g,
  'bindings/python/pyproject.toml': /(?<=^version = ")[^"]+/gm,
  'bindings/python/src/skep_swarm/_api.py': /(?<=^VERSION = ")[^"]+/gm,
  'charts/skep/Chart.yaml': /(?<=^(?:version|appVersion): ).+/gm,
  '{README,*/README,docs/how-to/*,docs/reference/*}.md': /(?<=\bskep(?:-[a-z][\w-]*)?[-:])\d+\.\d+\.\d+/g,
};

/** By path, the new text of each file that states another version than `wanted`. */
export function filesWithVersion(wanted = version): Map<string, string> {
  const changed = new Map<string, string>();
  for (const [files, pattern] of Object.entries(patterns)) {
    for (const file of globSync(files, { cwd: root })) {
      const text = readFileSync(join(root, file), 'utf8');
      const renewed = text.replace(pattern, wanted);
      if (renewed !== text) changed.set(file, renewed);
    }
  }
  return changed;
}
