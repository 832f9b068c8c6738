/** A tag that moves changes no node by itself. The tests of all runners with images share this. */
import { execFileSync } from 'node:child_process';
import { expect, onTestFinished } from 'vitest';
import { BASE_IMAGE } from '../containers/image.ts';
import { type DiskRunner, openProject, patiently } from './kept-data.ts';

/** The image also has a VOLUME, which a runner must find although Skep has not built it. `push` sends the tag to its registry. */
export async function expectToPinItsTag(
  runner: DiskRunner,
  image: string,
  push?: () => unknown,
): Promise<void> {
  const { apply, run, node } = openProject(runner);
  async function moveTo(version: string): Promise<void> {
    const input = `FROM ${BASE_IMAGE}\nRUN mkdir -m 777 /store\nVOLUME /store\nENV VERSION=${version}`;
    execFileSync('docker', ['build', '--quiet', '--tag', image, '-'], { input });
    await push?.();
  }
  onTestFinished(() => void execFileSync('docker', ['image', 'rm', '--force', image]));
  const command = `printf $VERSION >>/store/history; sync; echo '{"tags": {"history": "'$(cat /store/history)'"}}'; exec sleep 1d`;
  const app = { image, command, disk: '1GiB', minReady: '1s' };
  const expectHistory = (history: string) =>
    expect.poll(() => node('app-1'), patiently).toMatchObject({ health: 'healthy', tags: { history } });

  await moveTo('1');
  expect(await apply({ app })).toMatch(/exit 0$/);
  await moveTo('2');
  // From Docker 29 on, the build itself deletes an image that has no other tag.
  if (push === undefined) {
    const tags = () => String(execFileSync('docker', ['images', '--format', '{{.Tag}}', 'skep-pinned']));
    expect(tags()).toMatch(/^skep-\w+-\w+$/m);
  }
  await run('kill', 'app-1');
  await expectHistory('11');
  expect(await apply({ app })).toMatch(/(replace|restart) +app-1 .* now stands for another image.*exit 0$/s);
  await expectHistory('112');
  expect(await apply({ app })).toContain('No node needs a change.');
}
