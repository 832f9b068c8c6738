/** Recognises Skep's results among a user's files. In a pack, they would change it with every run. */
import { existsSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { bundleFiles, studyFiles } from '@skep/contract';

/** Whether the path is a bundle, a study, or the scenario that a hunt has saved. */
export function isResult(path: string, isFolder: boolean): boolean {
  if (!isFolder) return /\.found-\d+\.yaml$/.test(basename(path));
  const has = (name: string) => existsSync(join(path, name));
  // A run that has not ended has only these two files.
  if (has(bundleFiles.events) && has(bundleFiles.samples)) return true;
  return (
    has(studyFiles.manifest) && readFileSync(join(path, studyFiles.manifest), 'utf8').includes('"skep":')
  );
}
