/** Submits the job file of docs/how-to/run-a-study.md to a real Slurm with one node. Needs root. */
import { execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, globSync, mkdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { shim } from 'skep/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { studyBench } from '../../cli/src/testing/study-bench.ts';
import { freePort } from '../setup/free-port.ts';

const patiently = { timeout: 200_000, interval: 250 };

/** Starts the daemons with all their files in `root`. Returns a function that runs Slurm's commands. */
async function startSlurm(root: string) {
  const [host] = hostname().split('.');
  const env = { ...process.env, SLURM_CONF: join(root, 'slurm.conf') };
  // The node claims enough cores and memory to start all jobs together.
  const config = `ClusterName=test
SlurmctldHost=${host}(127.0.0.1)
SlurmctldPort=${await freePort()}
SlurmdPort=${await freePort()}
AuthInfo=socket=${root}/munge.socket
StateSaveLocation=${root}/controller
SlurmdSpoolDir=${root}/spool
SlurmctldPidFile=${root}/slurmctld.pid
SlurmdPidFile=${root}/slurmd.pid
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SlurmdParameters=config_overrides
SchedulerParameters=batch_sched_delay=0
NodeName=${host} NodeAddr=127.0.0.1 CPUs=16 RealMemory=65536
PartitionName=all Nodes=ALL Default=YES
`;
  writeFileSync(env.SLURM_CONF, config);
  writeFileSync(join(root, 'munge.key'), randomBytes(128), { mode: 0o600 });
  chmodSync(root, 0o755);
  const daemon = async (program: string, ...args: string[]) => {
    const child = spawn(program, args, { env, stdio: 'ignore' });
    await once(child, 'spawn');
    const exited = once(child, 'exit');
    onTestFinished(async () => {
      child.kill('SIGKILL');
      await exited;
    });
  };
  const run = async (program: string, ...args: string[]) =>
    (await promisify(execFile)(program, args, { env, cwd: root })).stdout.trim();
  const files = ['key', 'pid', 'seed'].map((name) => `--${name}-file=${root}/munge.${name}`);
  await daemon('munged', '--foreground', '--force', `--socket=${root}/munge.socket`, ...files);
  await vi.waitFor(() => statSync(join(root, 'munge.socket')), patiently);
  await daemon('slurmctld', '-D');
  await daemon('slurmd', '-D');
  await vi.waitFor(async () => expect(await run('sinfo', '-ho', '%T')).toBe('idle'), patiently);
  return run;
}

it('the documented job array gives the same results as one computer', { timeout: 400_000 }, async () => {
  const { root, file, at, skep, read } = studyBench('repeats: 2\nvary: { content.0.seeders: [1, 2] }');
  const guide = readFileSync(join(import.meta.dirname, '../../docs/how-to/run-a-study.md'), 'utf8');
  writeFileSync(at('study.sbatch'), /#!\/bin\/sh\n#SBATCH[^`]*/.exec(guide)![0]);
  mkdirSync(at('node_modules/.bin'), { recursive: true });
  symlinkSync(shim, at('node_modules/.bin/skep'));
  const [slurm] = await Promise.all([
    startSlurm(root),
    skep('run', file, '--jobs', '1', '--out', at('alone')),
  ]);

  await slurm('sbatch', 'study.sbatch');
  await vi.waitFor(async () => expect(await slurm('squeue', '-h')).toBe(''), patiently);
  const logs = globSync('slurm-*.out', { cwd: root }).map(read);
  expect(logs).toEqual(Array(4).fill(expect.stringContaining('This part, 1 of 4 runs: passed')));
  for (const name of ['runs.csv', 'summary.json', 'report.html']) {
    expect(read(`runs/tiny-study-sim/${name}`)).toBe(read(`alone/tiny-study-sim/${name}`));
  }
  expect((await skep('study', 'merge', at('runs/tiny-study-sim'), '--out', at('runs'))).code).toBe(0);
});
