import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCli } from 'skep/testing';
import { it, onTestFinished } from 'vitest';
import { expectPrometheusToFollow } from './prometheus.ts';

it('Prometheus follows etcd through a partition, a replacement and a new count', { timeout: 600_000 }, () => {
  const state = mkdtempSync(join(tmpdir(), 'skep-state-'));
  const skep = (...args: string[]) => runCli(args, state);
  onTestFinished(async () => {
    await skep('down', '--delete-disks', '--yes');
    rmSync(state, { recursive: true });
  });
  return expectPrometheusToFollow({ deploy: (...args) => skep('up', ...args), skep });
});
