/** Runs a program that takes memory, on any runner. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { RunSkep } from './portable-examples.ts';

/** It needs 700 MiB and 300 threads once the timeline has started. Its second process shares that memory. */
const source = `import json, os, threading, time
while not os.path.exists(os.environ['SKEP_START']): time.sleep(0.1)
held = b'x' * (700 << 20)
if os.fork() == 0: time.sleep(999)
for _ in range(300): threading.Thread(target=time.sleep, args=(999,)).start()
while True:
    print(json.dumps({'metrics': {'isFull': 1}}), flush=True)
    time.sleep(0.5)`;

/** The run passes if the program gets what it needs, and if Skep measures that. `prefix` starts its command. */
export async function runHungryProgram(run: RunSkep, image?: string, prefix: string[] = []) {
  const folder = mkdtempSync(join(tmpdir(), 'skep-hungry-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const app = { image, command: [...prefix, 'python3', '-c', source] };
  const metrics = [
    { metric: 'app.isFull', atLeast: 1, within: '60s' },
    { metric: 'app.memoryBytes', atLeast: '700 MiB', atMost: '800 MiB' },
  ];
  const file = join(folder, 'hungry.yaml');
  writeFileSync(
    file,
    JSON.stringify({ name: 'hungry', cluster: { groups: { app } }, for: '6s', expect: { metrics } }),
  );
  const { code, stdout, stderr } = await run(['run', file, '--out', join(folder, 'runs')]);
  return { code, said: stdout + stderr };
}
