/**
 * Measures the overhead of the Host interface. One process sends a file over loopback, and another hashes and
 * writes each piece. The "host" variant uses NodeHost; the "raw" variant uses Node's APIs directly. They
 * alternate, in fresh processes, so that background load affects both equally.
 *
 * `node tools/bench/host.ts [--mib 1024] [--rounds 5] [--dir DIR]`
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import type { Plan, Variant } from './host/plan.ts';
import { throughHost } from './host/through-host.ts';
import { withoutHost } from './host/without-host.ts';
import { median, sha256Of, writeRandomFile } from './measure.ts';

const variants: Readonly<Record<string, Variant>> = { host: throughHost, raw: withoutHost };

/** Runs the comparison, prints it, and resolves to an exit status. */
async function run(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      mib: { type: 'string', default: '1024' },
      rounds: { type: 'string', default: '5' },
      dir: { type: 'string', default: tmpdir() },
    },
  });
  const directory = mkdtempSync(join(values.dir, 'skep-host-'));
  try {
    const { plan, sha256 } = makeSource(directory, Number(values.mib) * 2 ** 20);
    const rates: Record<string, number[]> = { host: [], raw: [] };
    const costs: Record<string, number[]> = { host: [], raw: [] };
    for (let round = 0; round < Number(values.rounds); round++) {
      // Alternate which variant goes first.
      for (const variant of round % 2 === 0 ? ['raw', 'host'] : ['host', 'raw']) {
        const { seconds, cpuSeconds } = await transfer(variant, plan);
        if (sha256Of(plan.target) !== sha256) throw new Error(`${variant}: the copy differs from its source`);
        rmSync(plan.target);
        const rate = plan.lengthBytes / seconds / 1e6;
        rates[variant]!.push(rate);
        costs[variant]!.push((cpuSeconds / plan.lengthBytes) * 2 ** 30);
        console.log(`round ${round + 1}  ${figures(variant, rate, costs[variant]!.at(-1)!)}`);
      }
    }
    const rate = { host: median(rates.host!), raw: median(rates.raw!) };
    const cost = { host: median(costs.host!), raw: median(costs.raw!) };
    for (const variant of ['raw', 'host'] as const)
      console.log(`median   ${figures(variant, rate[variant], cost[variant])}`);
    console.log(
      `ratio    rate ${(rate.host / rate.raw).toFixed(3)}, CPU time ${(cost.host / cost.raw).toFixed(3)} (host to raw)`,
    );
    return 0;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

function figures(variant: string, rate: number, cost: number): string {
  return `${variant.padEnd(4)}  ${rate.toFixed(0).padStart(5)} MB/s  ${cost.toFixed(2)} CPU seconds per GiB`;
}

function makeSource(directory: string, lengthBytes: number): { plan: Plan; sha256: string } {
  const plan: Plan = {
    source: join(directory, 'source'),
    target: join(directory, 'target'),
    hashes: join(directory, 'hashes'),
    lengthBytes,
  };
  const hashes: Uint8Array[] = [];
  // `writeRandomFile` writes chunks of 1 MiB, the piece size, so each chunk's hash is a piece hash.
  const sha256 = writeRandomFile(plan.source, lengthBytes, (piece) =>
    hashes.push(hash('sha1', piece, 'buffer')),
  );
  writeFileSync(plan.hashes, Buffer.concat(hashes));
  return { plan, sha256 };
}

interface Outcome {
  readonly seconds: number;
  /** User and system CPU time of both processes. Less sensitive to background load than wall time. */
  readonly cpuSeconds: number;
}

async function transfer(variant: string, plan: Plan): Promise<Outcome> {
  const sender = start(variant, 'send', plan);
  try {
    const senderLines = linesOf(sender);
    const port = await senderLines();
    const receiverLines = linesOf(start(variant, 'receive', plan, port));
    const seconds = Number(await receiverLines());
    return { seconds, cpuSeconds: Number(await receiverLines()) + Number(await senderLines()) };
  } finally {
    sender.kill();
  }
}

function start(variant: string, role: string, plan: Plan, port = '0'): ChildProcess {
  return spawn(
    process.execPath,
    [import.meta.filename, '--child', variant, role, JSON.stringify(plan), port],
    {
      stdio: ['ignore', 'pipe', 'inherit'],
    },
  );
}

/** Returns a function that reads the child's next line of output, and rejects if there are no more. */
function linesOf(child: ChildProcess): () => Promise<string> {
  const lines = createInterface({ input: child.stdout! })[Symbol.asyncIterator]();
  return async () => {
    const { done, value } = await lines.next();
    if (done) throw new Error(`a benchmark process exited early (${child.exitCode ?? child.signalCode})`);
    return value;
  };
}

async function child([variant, role, planText, port]: readonly string[]): Promise<void> {
  const program = variants[variant!]!;
  const plan = JSON.parse(planText!) as Plan;
  if (role === 'send') {
    const sending = await program.send(plan);
    console.log(sending.port);
    await sending.done;
  } else {
    const { seconds } = await program.receive(plan, Number(port));
    console.log(seconds);
  }
  const { user, system } = process.cpuUsage();
  console.log((user + system) / 1e6);
  process.exit();
}

if (import.meta.main) {
  const args = process.argv.slice(2);
  if (args[0] === '--child') await child(args.slice(1));
  else process.exitCode = await run(args);
}
