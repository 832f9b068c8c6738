/** A program that follows a release's docs must keep working, or the changelog must say what to change. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { root } from '../../tools/current-build.ts';
import { documentedNames } from './documented-names.ts';
import { fixture, releases } from './releases.ts';

const today = new Set(documentedNames(root));
const changelog = readFileSync(join(root, 'CHANGELOG.md'), 'utf8');
/** The words in backticks of each step, which is an item or a row below a heading "What you must change". */
const steps = (changelog.match(/(?<=^### What you must change\n)[\s\S]*?(?=^##)/gm) ?? [])
  .flatMap((section) => section.split(/^(?=[-|] )/m))
  .map((step) => new Set((step.match(/`[^`]+`/g) ?? []).join(' ').match(/[\w:-]+/g)));

/** The step for a command also covers its options, and that for a field also covers the fields inside it. */
function isInsideRemoved(name: string, removed: readonly string[]): boolean {
  return removed.some((other) => name.startsWith(`${other} `) || name.startsWith(`${other}.`));
}

function hasStep(name: string): boolean {
  const [kind, ...rest] = name.match(/[\w:-]+/g)!;
  const words = kind === 'field' ? rest.slice(-1) : rest.filter((word) => word !== 'skep');
  return steps.some((step) => words.every((word) => step.has(word)));
}

it.each(releases)('each name in the docs of %s still exists, or has a step in the changelog', (release) => {
  const removed = readFileSync(fixture(release, 'names.txt'), 'utf8')
    .trim()
    .split('\n')
    .filter((name) => !today.has(name));
  expect(removed.filter((name) => !isInsideRemoved(name, removed) && !hasStep(name))).toEqual([]);
});

it('finds names of each kind, and would miss the step for one', () => {
  const examples = [
    'command skep nodes restore --backup',
    'command skep status --api',
    'field cluster.groups.minReady',
    'spec-field name',
    'endpoint GET /v1/disks',
    'event cluster-created',
    'variable SKEP_DATA',
    'metric skep_nodes',
    'tag skep:backup',
    'python nodes',
    'construct Cluster',
    'construct volumeKey',
    'setting spot',
  ];
  expect(examples.filter((name) => !today.has(name))).toEqual([]);
  expect([hasStep('command skep nodes restore --backup'), hasStep('command skep up --name')]).toEqual([
    false,
    true,
  ]);
});
