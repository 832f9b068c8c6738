/** A namespace, a folder and the `skep` command for one test. */
import { createHash } from 'node:crypto';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';
import { currentBuild } from '../../tools/current-build.ts';
import { imageOf } from '../compatibility/releases.ts';
import { productImage } from '../containers/image.ts';
import { createNamespace, loadImage, run } from './cluster.ts';

export const patiently = { timeout: 120_000, interval: 1_500 };

let loading: Promise<string> | undefined;

/** Skep's image, with the `skep` command and etcd. All tests share it, because an import is slow. */
export function labImage(): Promise<string> {
  loading ??= buildLabImage();
  return loading;
}

async function buildLabImage(): Promise<string> {
  const context = mkdtempSync(join(tmpdir(), 'skep-lab-image-'));
  try {
    const build = await currentBuild();
    cpSync(build, join(context, 'skep/command'), { recursive: true });
    for (const path of ['/usr/bin/etcd', '/usr/bin/etcdctl']) cpSync(path, join(context, path));
    const input = `FROM ${productImage()}\nCOPY . /\nLABEL skep.test=image`;
    const image = `skep-test-lab:${createHash('sha256')
      .update(input + build)
      .digest('hex')
      .slice(0, 16)}`;
    const script = 'docker image inspect "$0" || docker build --quiet --file - --tag "$0" "$1"';
    // The lock keeps two test files from building the same image.
    await run('flock', [join(tmpdir(), 'skep-test-lab.lock'), 'sh', '-c', script, image, context], input);
    return await loadImage(image);
  } finally {
    rmSync(context, { recursive: true });
  }
}

/** The image of an earlier release, with etcd. */
export async function labImageOf(release: string): Promise<string> {
  const image = `skep-test-lab:${release}`;
  const dockerfile = `FROM ${imageOf(release)}\nCOPY usr/bin/etcd usr/bin/etcdctl /usr/bin/`;
  const script =
    'folder=$(mktemp -d); cp --parents /usr/bin/etcd /usr/bin/etcdctl $folder; docker build --quiet --file - --tag "$0" $folder && rm -r $folder';
  await run('sh', ['-c', script, image], dockerfile);
  return loadImage(image);
}

/** `more` is added to the scenario of `studyBench`. */
export async function openLab(more = '', standard?: 'privileged') {
  const [image, namespace] = await Promise.all([labImage(), createNamespace(standard)]);
  const bench = studyBench(more);
  onTestFinished(namespace.remove);
  return {
    ...bench,
    ...namespace,
    image,
    flags: ['--runner', 'kubernetes', '--namespace', namespace.name, '--image', image],
    write(name: string, text: string) {
      writeFileSync(bench.at(name), text);
      return bench.at(name);
    },
    /** Runs a command that must succeed, and returns its JSON. */
    async json(...args: string[]) {
      const { code, stdout, stderr } = await bench.skep(...args, '--json');
      expect(code, stderr + stdout).toBe(0);
      return JSON.parse(stdout);
    },
    restartControlApi: () =>
      namespace.kubectl('delete', 'pod', '--selector', 'app.kubernetes.io/component=control-api'),
    expectNothingLeft: () =>
      expect.poll(() => namespace.kubectl('get', 'pods,secrets', '--output=name'), patiently).toBe(''),
  };
}
