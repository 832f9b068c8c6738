/** Checks the repository's imports, and checks that each rule finds a planted violation. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { ICruiseResult } from 'dependency-cruiser';
import { afterAll, expect, it } from 'vitest';
import { allowedImports, importRules } from './import-rules.ts';

const root = join(import.meta.dirname, '../..');
const scratch = mkdtempSync(join(tmpdir(), 'skep-imports-'));
afterAll(() => rmSync(scratch, { recursive: true }));

const run = (cwd: string, program: string, args: readonly string[]) =>
  spawnSync(join(root, 'node_modules/.bin', program), args, { cwd, encoding: 'utf8', maxBuffer: 2 ** 28 });

function violations(cwd: string, folders: readonly string[]): string[] {
  const config = join(scratch, 'rules.json');
  writeFileSync(config, JSON.stringify(importRules));
  const { stdout, stderr } = run(cwd, 'depcruise', ['--config', config, '--output-type', 'json', ...folders]);
  if (stdout === '') throw new Error(stderr);
  const { summary } = JSON.parse(stdout) as ICruiseResult;
  return summary.violations.map(({ rule, from, to }) => `${rule.name}: ${from} imports ${to}`);
}

function plant(folder: string, files: Record<string, string>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
}

it('the repository follows the import rules', { tags: ['slow'] }, () => {
  expect(violations(root, [...Object.keys(allowedImports), 'test', 'tools'])).toEqual([]);
});

it('each rule finds a violation', () => {
  const files = {
    'p2p-core/src/a.ts': "import 'node:fs'; import './missing.ts'; await import('../../sim/src/a.ts');",
    'sim/src/a.ts': "import type { A } from '../../p2p-core/src/a.ts';",
    'experiments/src/run/a.ts': 'export type A = 1;',
    'experiments/src/judge/a.ts': "import type { A } from '../run/a.ts';",
    'sim/src/b.ts': "export * from './c.ts';",
    'sim/src/c.ts': "export * from './b.ts';",
  };
  plant(scratch, files);
  expect(
    new Set(violations(scratch, ['p2p-core', 'sim', 'experiments']).map((line) => line.split(':')[0])),
  ).toEqual(
    new Set([
      'layer-p2p-core',
      'import-workspaces-by-name',
      'unresolved',
      'node-modules-only-in-hosts',
      'layer-sim',
      'experiments-layers',
      'no-cycles',
    ]),
  );
});

it('finds imports against the layers of the command line', () => {
  const folder = join(scratch, 'layers');
  plant(join(folder, 'cli/src'), {
    'commands/a.ts': "import '../operations/hunt/a.ts';",
    'operations/hunt/a.ts': "import '../../runners/aws/a.ts';",
    'operations/daemon/daemon.ts': "import '../../runners/aws/a.ts';",
    'operations/daemon/start.ts': "import '../../runners/kubernetes/a.ts';",
    'runners/kubernetes/a.ts': "import '../../basics/a.ts';",
    'runners/aws/a.ts': "import '../../basics/a.ts';",
    'runners/docker/a.ts': "import '../aws/a.ts';",
    'api/a.ts': "import type { A } from '../commands/a.ts';",
    'basics/a.ts': "import type { B } from './b.ts';",
    'basics/b.ts': "import type { A } from './a.ts';",
  });
  expect(
    violations(folder, ['cli'])
      .map((line) => line.replaceAll('cli/src/', ''))
      .sort(),
  ).toEqual([
    'cli-layers: api/a.ts imports commands/a.ts',
    'cli-layers: runners/docker/a.ts imports runners/aws/a.ts',
    'daemon-knows-only-kubernetes: operations/daemon/daemon.ts imports runners/aws/a.ts',
    'no-cycles: basics/a.ts imports basics/b.ts',
    'operations-use-the-runner-interface: operations/daemon/start.ts imports runners/kubernetes/a.ts',
    'operations-use-the-runner-interface: operations/hunt/a.ts imports runners/aws/a.ts',
  ]);
});

it('finds imports against the layers of the control API', () => {
  const folder = join(scratch, 'api-layers');
  plant(join(folder, 'control-api/src'), {
    'http/a.ts': "import '../clusters/a.ts';",
    'agents/a.ts': "import type { A } from '../http/a.ts';",
    'clusters/a.ts': '',
  });
  expect(violations(folder, ['control-api'])).toEqual([
    'control-api-layers: control-api/src/agents/a.ts imports control-api/src/http/a.ts',
  ]);
});
