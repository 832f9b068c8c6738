/** The VOLUMEs of an image are on the node's disk. The tests of all runners with images share this. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { type DiskRunner, openProject, patiently } from './kept-data.ts';

/** As in Redis's image, this script gives its folder to another user, and fails on anything in there that it cannot change. */
const ENTRY = `#!/bin/sh
set -e
if [ "$(id -u)" = 0 ]; then
  find . ! -user 999 -exec chown 999 {} +
  exec setpriv --reuid 999 --regid 999 --clear-groups "$0" "$@"
fi
exec "$@"`;
const SERVER = `#!/bin/sh
printf $VERSION >>history; sync history
echo '{"tags": {"history": "'$(cat history)'", "files": "'$(ls -A)'", "setting": "'$(cat /etc/my_app/setting)'"}}'
exec sleep 1d`;

/** Writes the context of such an image, and returns the fields of a group that builds it. */
export function buildStore({ build, folder }: ReturnType<typeof openProject>, version: number) {
  const group = build(
    'store',
    `USER 0
RUN install -d -m 755 -o 999 /data && mkdir /etc/my_app && echo built-in >/etc/my_app/setting
VOLUME /data /etc/my_app/
WORKDIR /data
COPY entry server /bin/
ENV VERSION=${version}
ENTRYPOINT ["entry"]
CMD ["server"]`,
  );
  writeFileSync(join(folder, 'store/entry'), ENTRY, { mode: 0o755 });
  writeFileSync(join(folder, 'store/server'), SERVER, { mode: 0o755 });
  return { ...group, disk: '1GiB', ready: { log: 'history' }, minReady: '1s' };
}

/** Such an image runs without a `command`. Its data outlasts healing and an update, and is in a backup. */
export async function expectToKeepVolumes(runner: DiskRunner): Promise<void> {
  const project = openProject(runner);
  const { folder, run, node, apply } = project;
  const expectHistory = (history: string) =>
    expect
      .poll(() => node('store-1'), patiently)
      .toMatchObject({ health: 'healthy', tags: { history, files: 'history', setting: 'built-in' } });

  expect(await apply({ store: buildStore(project, 1) })).toMatch(/exit 0$/);
  await expectHistory('1');
  await run('kill', 'store-1');
  await expectHistory('11');

  const backup = join(folder, 'backup');
  expect(await run('cp', 'store-1:.', backup)).toMatch(/exit 0$/);
  expect(readFileSync(join(backup, 'skep-volumes/data/history'), 'utf8')).toBe('11');

  const updated = await apply({ store: buildStore(project, 2) });
  expect(updated).toMatch(/exit 0$/);
  expect(updated).not.toMatch(/a VOLUME/);
  await expectHistory('112');

  expect(await run('nodes', 'stop', 'store-1')).toMatch(/exit 0$/);
  expect(await run('cp', `${backup}/.`, 'store-1:.')).toMatch(
    /VOLUME of the image has files.*--replace.*exit [^0]$/s,
  );
  expect(await run('cp', '--replace', '--yes', `${backup}/.`, 'store-1:.')).toMatch(/exit 0$/);
  expect(await run('exec', 'store-1', 'cat /data/history; ls -A $SKEP_DATA')).toBe('11exit 0');
  expect(await run('nodes', 'start', 'store-1')).toMatch(/exit 0$/);
  await expectHistory('112');
}
