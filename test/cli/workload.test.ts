/** Workloads on real processes. test/verdicts/whole-runs/workloads.test.ts has more stores. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { runStore, type StoreOptions } from './planted-store.ts';

const directory = mkdtempSync(join(tmpdir(), 'skep-workload-'));
afterAll(() => rmSync(directory, { recursive: true }));
const skep = (args: string[]) =>
  runCli([...args, '--runner', 'process'], mkdtempSync(join(directory, 'state-')));
const test = (options: StoreOptions) => runStore(skep, options);

// The runs mostly wait, so they overlap.
vi.setConfig({ maxConcurrency: 3 });

describe.concurrent('a workload', { timeout: 300_000 }, () => {
  it('is a broken test if no add succeeds, and shows the command', async () => {
    const { code, said } = await test({ workload: { add: 'echo no such option >&2; exit 3', rate: 1 } });
    expect(said).toMatch(
      /The workload could not start.*The command is: echo no.*exited with 3, and printed "no such option"/s,
    );
    expect(code).toBe(9);
  });

  it('passes the correct store, while nodes join and leave', async () => {
    const timeline = [
      { at: '1s', fault: { kind: 'pause', nodes: 'store-2', for: '3s' } },
      { at: '1s', join: { group: 'store' } },
      // The node must answer before it leaves, and a busy computer can begin the pause a second late.
      { at: '9s', leave: 'store-2' },
    ];
    const { code, said, record, history } = await test({ timeline });
    expect(code, said).toBe(0);
    expect(said).toMatch(/converges +2 nodes read the same \d+ values \(skipped store-2, which has left\)/);
    expect(record.metrics).toMatchObject({ lost: 0, stale: 0 });
    // The pause has not touched the commands, and Skep has waited for their answers.
    const slow = history.filter((each) => each.kind === 'add' && each.endedMs - each.beganMs > 1_000);
    expect(slow).toContainEqual(expect.objectContaining({ slot: 'store-2', code: 0 }));
  });

  it('finds lost values through separate clients', async () => {
    const groups = { client: { files: ['ask.sh'] } };
    const workload = {
      nodes: 'client',
      add: 'bash ask.sh store-1 $SKEP_VALUE',
      read: 'bash ask.sh store-1',
    };
    const { failed, said, record, history } = await test({ bug: 'amnesia', groups, workload });
    expect(failed, said).toEqual(['durable', 'linearizable', 'ordered']);
    expect(said).toMatch(
      /client-1 acknowledged \d+ values between .* No node has them\.\n +\| add of v\w+ on client-1 .* printed "ok"/,
    );
    expect(said).toContain('this compares clients, and not replicas');
    expect(history.filter(({ mark }) => mark === 'lost')).toHaveLength(record.metrics.lost!);
  });

  it('finds stale reads on a node that is cut off', async () => {
    const timeline = [{ at: '1s', fault: { kind: 'partition', nodes: 'store-2', for: '5s' } }];
    const { failed, said } = await test({ bug: 'stale', timeline });
    expect(failed, said).toEqual(['linearizable']);
    expect(said).toMatch(
      /The read of store-2 at .*, while it was cut off, lacks v\w+, which store-\d had acknowledged/,
    );
  });
});
