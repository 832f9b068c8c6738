/**
 * Times a study of eight light runs on the Kubernetes cluster of the tests, with one job and with several. That cluster
 * runs on this computer, so /proc shows the load of the control API. Run this on an idle computer.
 */
import { execFile, spawnSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { root } from '../current-build.ts';

const RUNS = 8;
const TICKS_PER_SECOND = 100;
/** The chart's default limits. Node uses one core for most of its work, and half of that stays free for bursts. */
const available = { cores: 0.5, mebibytes: 2_048 };

const { values } = parseArgs({
  options: {
    jobs: { type: 'string', default: '4' },
    seconds: { type: 'string', default: '30' },
    'in-cluster': { type: 'boolean' },
  },
});
if (!values['in-cluster']) {
  const args = [...process.argv, '--in-cluster'];
  process.exit(spawnSync(join(root, 'test/kubernetes/with-cluster'), args, { stdio: 'inherit' }).status ?? 1);
}

/** The processor time and the memory of the control API in a pod, if one runs. */
function sampleControlApi() {
  const pids = spawnSync('pgrep', ['-f', '^node .*control-api'], { encoding: 'utf8' }).stdout.split('\n');
  return pids.flatMap((pid) => {
    try {
      const read = (file: string) => readFileSync(`/proc/${pid}/${file}`, 'utf8');
      if (!read('environ').includes('SKEP_RUNNER=kubernetes')) return [];
      const [user, system] = read('stat').split(') ')[1]!.split(' ').slice(11, 13).map(Number);
      const mebibytes = Number(/VmHWM:\s*(\d+)/.exec(read('status'))![1]) / 1_024;
      return {
        atSeconds: performance.now() / 1_000,
        cpuSeconds: (user! + system!) / TICKS_PER_SECOND,
        mebibytes,
      };
    } catch {
      // The process has just ended.
      return [];
    }
  });
}

/** The time counts from the control API's start to its end. It leaves out the import of the image. */
async function measure(jobs: number) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-bench-jobs-'));
  const file = join(folder, 'light.yaml');
  const cluster = { groups: { app: { count: 3, command: 'sleep 9999' } } };
  writeFileSync(file, JSON.stringify({ name: 'light', cluster, for: `${values.seconds}s`, repeats: RUNS }));
  const samples: ReturnType<typeof sampleControlApi> = [];
  const sampling = setInterval(() => samples.push(...sampleControlApi()), 1_000);
  try {
    const args = ['run', file, '--runner', 'kubernetes', '--jobs', String(jobs), '--out', folder];
    const study = promisify(execFile)(process.execPath, [join(root, 'test/kubernetes/skep.ts'), ...args]);
    study.child.stderr!.pipe(process.stderr);
    await study;
    const verdicts = globSync(`${folder}/**/run.json`).map(
      (path) => JSON.parse(readFileSync(path, 'utf8')).verdict,
    );
    const { atSeconds, cpuSeconds, mebibytes } = samples.at(-1)!;
    const seconds = atSeconds - samples[0]!.atSeconds;
    console.log(
      `--jobs ${jobs}: ${seconds.toFixed(0)} s, ${verdicts.filter((each) => each === 'passed').length} of ${RUNS} passed. ` +
        `The control API used ${cpuSeconds.toFixed(1)} s of processor time and up to ${mebibytes.toFixed(0)} MiB.`,
    );
    return { seconds, cores: cpuSeconds / seconds, mebibytes };
  } finally {
    clearInterval(sampling);
    rmSync(folder, { recursive: true });
  }
}

const jobs = Number(values.jobs);
const many = await measure(jobs);
const one = await measure(1);
const further = (figure: keyof typeof available) => Math.max(0, many[figure] - one[figure]) / (jobs - 1);
const fitting = (figure: keyof typeof available) => 1 + (available[figure] - one[figure]) / further(figure);
console.log(`${jobs} jobs take ${(many.seconds / one.seconds).toFixed(2)} of the time of one.`);
console.log(
  `Each further run takes ${further('cores').toFixed(3)} cores and ${further('mebibytes').toFixed(1)} MiB.`,
);
console.log(
  `Estimate: a default control API can have ${Math.floor(Math.min(fitting('cores'), fitting('mebibytes')))} such runs at a time.`,
);
