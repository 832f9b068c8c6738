/** The results, the engine's files, the seedbox and the stack of each release, and the messages of the previous one. */
import { cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { JoinRequest, LeaseRequest, lifecycleFormat, Report, ReportAnswer, readStored } from '@skep/contract';
import { createNodeHost } from '@skep/host/node';
import { version } from '@skep/host/version';
import { openIndexStore } from '@skep/p2p-core/search';
import { Template } from 'aws-cdk-lib/assertions';
import { describe, expect, it, onTestFinished } from 'vitest';
import { SavedList } from '../../control-api/src/seedbox/saved-list.ts';
import { planStudy } from '../../experiments/src/plan/plan.ts';
import { renderReport } from '../../experiments/src/report/page.ts';
import { readResults, StudyFolder } from '../../experiments/src/study/study-folder.ts';
import { StudyStore } from '../../experiments/src/study/study-store.ts';
import { SkepStack } from '../../infra/lib/skep-stack.ts';
import { newApp } from '../../infra/testing/synthesis.ts';
import { Bans } from '../../p2p-core/src/reputation/bans.ts';
import { Ledger } from '../../p2p-core/src/reputation/ledger.ts';
import { restoreSnapshot } from '../../p2p-core/src/reputation/snapshot.ts';
import { ResumeFiles } from '../../p2p-core/src/torrent/storage/resume.ts';
import { fixture, PREVIOUS, releases } from './releases.ts';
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

  it('has the finding of a hunt, with its report and its scenario', () => {
    const path = copyOf(release, 'hunt');
    const { verdict } = readJson(join(path, 'bundle/run.json'));
    const results = readResults(join(path, 'bundle'));
    expect([verdict, results.variants[0]!.runs[0]]).toMatchObject(['failed', { verdict }]);
    expect(renderReport(results)).toContain('before it was ready (5 of 5 reruns).');
    const text = readFileSync(join(path, 'lock.found-1.yaml'), 'utf8');
    const [variant] = planStudy(text, { runner: 'process', version, seed: '1' }).variants;
    expect(variant!.plan.timeline).toHaveLength(1);
  });

  it('has the queue of a control API, with the results of its finished study', async () => {
    const path = copyOf(release, 'queue');
    const store = new StudyStore(path);
    const jobs = await store.load();
    expect(jobs).toEqual(['finished', 'open'].map((id) => readJson(join(path, `jobs/${id}.json`))));
    const verdictsOf = async (id: string) =>
      (await store.folder(id)).finished().map(({ record }) => record.verdict);
    expect([await verdictsOf('finished'), await verdictsOf('open')]).toEqual([['passed', 'passed'], []]);
  });

  it('has a resume file, a reputation and an index', async () => {
    const host = createNodeHost();
    onTestFinished(() => host.close());
    const folder = copyOf(release, 'engine');
    const lengthBytes = 60_000;

    const index = await openIndexStore(host, join(folder, 'index.sqlite'));
    const { rows } = index.search('field');
    await index.close();
    expect(rows).toMatchObject([{ name: 'field notes.txt', length: lengthBytes }]);

    const resume = new ResumeFiles(host, {
      directory: join(folder, 'torrents'),
      infoHash: rows[0]!.infoHash,
    });
    expect(await resume.load()).toMatchObject({
      downloadedBytes: lengthBytes,
      isVerified: true,
      isClosed: true,
    });

    const saved = readFileSync(join(folder, 'reputation'));
    const { savedMs, accounts } = JSON.parse(saved.toString());
    const [ledger, bans] = [new Ledger(), new Bans()];
    restoreSnapshot(saved, ledger, bans, savedMs);
    expect(accounts).toHaveLength(1);
    expect(ledger.accountOf(accounts[0].peer, savedMs).received).toBeCloseTo(lengthBytes, -1);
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

describe('the messages of the previous release', () => {
  it.each(Object.entries({ JoinRequest, Report, ReportAnswer, LeaseRequest }))(
    'have each %s whole',
    (kind, schema) => {
      const messages: unknown[] = readJson(fixture(PREVIOUS, 'messages.json'))[kind];
      expect(messages).not.toEqual([]);
      for (const message of messages) expect(schema.parse(message)).toEqual(message);
    },
  );
});
