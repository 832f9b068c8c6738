import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClusterSpec, missingFiles, resolveGroups, withNodePaths } from '@skep/contract';
import { afterAll, expect, it } from 'vitest';
import { type CodePlan, packFiles } from './program-files.ts';
import { Project } from './project.ts';

const top = mkdtempSync(join(tmpdir(), 'skep-project-'));
afterAll(() => rmSync(top, { recursive: true }));
for (const project of ['repository', 'plain']) {
  const at = (path: string) => join(top, project, path);
  for (const folder of ['lib', 'e2e/lib', 'e2e/linked']) mkdirSync(at(folder), { recursive: true });
  writeFileSync(at('lib/app.py'), '');
  symlinkSync('../../secret', at('e2e/link'));
  symlinkSync('../../../secret', at('e2e/linked/link'));
}
mkdirSync(join(top, 'repository/.git'));
writeFileSync(join(top, 'secret'), '');

async function pack(files: string[], { project = 'repository', startedIn = '.', command = 'true' } = {}) {
  const folder = join(top, project, 'e2e');
  const plan: CodePlan = {
    cluster: ClusterSpec.parse({ name: 'ab', peers: 1, groups: { app: { command, files } } }),
  };
  const items = await packFiles(
    new Project(folder, join(top, startedIn)),
    join(folder, 'a.yaml'),
    [plan],
    'docker',
  );
  return { plan, paths: items.map(({ path }) => path) };
}

it('sends files from above the scenario, without the way up', async () => {
  const { plan, paths } = await pack(['../lib']);
  const spec = { ...withNodePaths(plan.cluster), packs: plan.packs };
  expect([paths, resolveGroups(spec).get('app')!.template.program.packs]).toEqual([
    ['lib', 'lib/app.py'],
    [plan.packs!.lib!.id],
  ]);
  expect(missingFiles(plan.cluster, plan.packs)).toContain('../lib is outside every pack');
});

it.each(['../../secret', 'link', 'linked'])('refuses %s, which leaves the repository', async (path) => {
  await expect(pack([path])).rejects.toThrow(/secret.* is outside the scenario's Git repository/);
});

it('takes the folder in which Skep was started, if there is no repository', async () => {
  await pack(['../lib'], { project: 'plain', startedIn: 'plain' });
  await pack(['lib'], { project: 'plain', startedIn: 'repository' });
  await expect(pack(['../lib'], { project: 'plain', startedIn: 'plain/e2e' })).rejects.toThrow(
    'start Skep in',
  );
});

it('refuses two entries for one place, and a command that looks in the old place', async () => {
  await expect(pack(['lib', '../lib'])).rejects.toThrow('would both be in lib');
  const command = 'python3 ../lib/app.py';
  await expect(pack(['../lib'], { command })).rejects.toThrow('On a node, ../lib/app.py is lib/app.py');
});
