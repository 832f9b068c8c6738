/** The results, the seedbox, the messages and the stack of each release. */
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { JoinRequest, LeaseRequest, lifecycleFormat, Report, ReportAnswer, readStored } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { Template } from 'aws-cdk-lib/assertions';
import { describe, expect, it, onTestFinished } from 'vitest';
import { SavedList } from '../../control-api/src/seedbox/saved-list.ts';
import { renderReport } from '../../experiments/src/report/page.ts';
import { readResults, StudyFolder } from '../../experiments/src/study/study-folder.ts';
import { SkepStack } from '../../infra/lib/skep-stack.ts';
import { newApp } from '../../infra/testing/synthesis.ts';
import { FORMAT_1, fixture, releases } from './releases.ts';
import { lastingResources } from './templates.ts';

const readJson = (path: string) => JSON.parse(readFileSync(path, 'utf8'));

function copyOf(release: string, name: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'skep-fixture-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  cpSync(fixture(release, name), folder, { recursive: true });
  return folder;
}

describe.each(releases)('%s', (release) => {
  it('has a study with the same figures, and a report for each run', () => {
    const path = copyOf(release, 'study');
    const figures = () =>
      readJson(join(path, 'summary.json')).variants.map(
        ({ name, verdicts, metrics }: Record<string, unknown>) => ({ name, verdicts, metrics }),
      );
    const before = figures();
    const folder = StudyFolder.read(path);
    folder.publish();
    expect(folder.finished().map(({ record }) => record.verdict)).toEqual(['passed', 'passed']);
    expect(figures()).toMatchObject(
      before.map(({ name, verdicts }: Record<string, unknown>) => ({ name, verdicts })),
    );
    for (const bundle of globSync(`${path}/runs/*`)) {
      const results = readResults(bundle);
      expect(results.variants[0]!.runs[0]!.metrics).toEqual(readJson(join(bundle, 'run.json')).metrics);
      expect(renderReport(results)).toContain('versions');
    }
  });

  it('has a seedbox with its torrent and its settings', async () => {
    const host = createNodeHost();
    onTestFinished(() => host.close());
    const folder = copyOf(release, 'seedbox');
    const [entryFile] = globSync(`${folder}/torrents/*/entry.json`) as [string];
    const stored = { ...readJson(entryFile), later: 1 };
    writeFileSync(entryFile, JSON.stringify(stored));
    const saved = new SavedList(host, folder, '/default');
    await saved.load();
    const [entry] = saved.entries.values();
    expect([saved.settings, (await saved.metainfo(entry!))?.info.name]).toMatchObject([
      { ratio: 2 },
      'notes.txt',
    ]);
    await saved.save(entry!);
    expect(readJson(entryFile)).toEqual(stored);

    writeFileSync(entryFile, '{');
    await expect(saved.load()).rejects.toThrow(`${entryFile} is damaged`);
  });

  it('has a stack whose lasting resources keep their ids, and whose properties are readable', {
    tags: ['slow'],
  }, () => {
    const old: ReturnType<typeof lastingResources> = readJson(fixture(release, 'stack.json'));
    const today = lastingResources(Template.fromStack(new SkepStack(newApp(), 'Skep')).toJSON() as never);
    expect(Object.keys(old).length).toBeGreaterThan(10);
    expect(Object.entries(old).filter(([id, { Type }]) => today[id]?.Type !== Type)).toEqual([]);
    for (const [id, { Properties }] of Object.entries(old))
      if (Properties) expect(readStored(lifecycleFormat, Properties, id).Kind).toBe(Properties.Kind);
  });
});

// The migration of format 1 stops its agents.
describe.each(releases.filter((release) => release !== FORMAT_1))('the messages of %s', (release) => {
  it.each(Object.entries({ JoinRequest, Report, ReportAnswer, LeaseRequest }))(
    'have each %s whole',
    (kind, schema) => {
      const messages: unknown[] = readJson(fixture(release, 'messages.json'))[kind];
      expect(messages).not.toEqual([]);
      for (const message of messages) expect(schema.parse(message)).toEqual(message);
    },
  );
});
