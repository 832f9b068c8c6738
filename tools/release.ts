/**
 * Builds the files of a release into `dist/release`. It publishes nothing.
 *
 *   npm run release -- TAG [PART...]
 *
 * Without a PART, it builds all parts. `BASE_IMAGE` goes to the Dockerfile, and `SITE_BASE` to `npm run site`.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './current-build.ts';
import { filesWithVersion } from './versions.ts';

const OUTPUT = 'dist/release';

/** Returns the files that disagree with `tag`. The changelog must begin with its version. */
export function versionConflicts(tag: string): string[] {
  const [, latest] = /^## (\S+)/m.exec(readFileSync(join(root, 'CHANGELOG.md'), 'utf8')) ?? [];
  return [...filesWithVersion(tag.slice(1)).keys(), ...(`v${latest}` === tag ? [] : ['CHANGELOG.md'])];
}

const parts: Record<string, (version: string) => void> = {
  npm: () => run('npm', 'run', 'pack', '--', '--to', OUTPUT),
  python: () => run('python3', '-m', 'pip', 'wheel', '--no-deps', '--wheel-dir', OUTPUT, './bindings/python'),
  chart: () => {
    run('helm', 'lint', '--strict', 'charts/skep');
    // The command's tarball has the same name.
    run('helm', 'package', '--destination', join(OUTPUT, 'chart'), 'charts/skep');
  },
  site: (version) => {
    run('npm', 'run', 'site');
    run('tar', '-czf', join(OUTPUT, `skep-site-${version}.tar.gz`), '-C', 'site/dist', '.');
  },
  'image-amd64': (version) => buildImage(version, 'amd64'),
  'image-arm64': (version) => buildImage(version, 'arm64'),
};

/** An architecture other than this computer's needs QEMU and BuildKit. */
function buildImage(version: string, architecture: string): void {
  const image = `skep:${version}-${architecture}`;
  const revision = execFileSync('git', ['rev-parse', 'HEAD'], { cwd: root, encoding: 'utf8' }).trim();
  const values = [`VERSION=${version}`, `REVISION=${revision}`, 'BASE_IMAGE'].map((x) => `--build-arg=${x}`);
  run('docker', 'build', `--platform=linux/${architecture}`, ...values, '-t', image, '.');
  run('docker', 'save', '--output', join(OUTPUT, `skep-image-${version}-${architecture}.tar`), image);
}

function run(program: string, ...args: string[]): void {
  const { status, error } = spawnSync(program, args, { cwd: root, stdio: 'inherit' });
  if (error) fail(`Cannot start ${program} (${error.message}). Install it, or build only the other parts.`);
  if (status !== 0) fail(`This command failed: ${program} ${args.join(' ')}`);
}

function fail(...lines: string[]): never {
  console.error(lines.join('\n'));
  process.exit(1);
}

if (import.meta.main) {
  const [tag, ...chosen] = process.argv.slice(2);
  const names = Object.keys(parts);
  if (!tag?.startsWith('v') || chosen.some((name) => !names.includes(name)))
    fail(`Usage: npm run release -- vVERSION [${names.join(' | ')}]...`);
  const conflicts = versionConflicts(tag);
  if (conflicts.length > 0)
    fail(
      `The tag ${tag} disagrees with these files. Set the version in host/package.json and run \`npm run docs\`, or use another tag.`,
      ...conflicts,
    );
  mkdirSync(join(root, OUTPUT), { recursive: true });
  for (const name of chosen.length > 0 ? chosen : names) parts[name]!(tag.slice(1));
  console.log(`The files are in ${OUTPUT}.`);
}
