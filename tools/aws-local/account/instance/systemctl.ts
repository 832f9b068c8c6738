#!/usr/bin/env node
/**
 * Fake systemctl. Runs services from their unit files and sends their output to the console. Supports
 * `Restart=always`, `SuccessAction=` and `FailureAction=`. A slice becomes a cgroup. Ignores timers, `daemon-reload`, `enable` and
 * `mask`.
 * https://www.freedesktop.org/software/systemd/man/latest/systemd.service.html
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, openSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { createCgroup } from './cgroups.ts';

interface Unit {
  readonly ExecStart: string;
  readonly Restart?: string;
  /** Seconds. */
  readonly RestartSec?: string;
  readonly SuccessAction?: string;
  readonly FailureAction?: string;
}

const CONSOLE = '/proc/1/fd/1';
const SUPERVISE = '--supervise';

const [verb, ...rest] = process.argv.slice(2);
const names = rest.filter((word) => !word.startsWith('--'));
if (verb === SUPERVISE) await run(readUnit(names[0]!));
else if (verb === 'start') for (const name of names) start(name);
else if (!['daemon-reload', 'enable', 'mask'].includes(verb ?? '')) {
  process.stderr.write(`the fake systemctl does not support ${verb}\n`);
  process.exit(1);
}

function start(name: string): void {
  if (name.endsWith('.slice')) createCgroup(name);
  if (!name.endsWith('.service') || !existsSync(fileOf(name))) return;
  const output = openSync(CONSOLE, 'a');
  spawn(process.execPath, [import.meta.filename, SUPERVISE, name], {
    detached: true,
    stdio: ['ignore', output, output],
  }).unref();
}

async function run(unit: Unit): Promise<void> {
  const { ExecStart, Restart, RestartSec = '0.1', SuccessAction, FailureAction } = unit;
  for (;;) {
    const [status] = await once(spawn(ExecStart, { stdio: ['ignore', 'inherit', 'inherit'] }), 'exit');
    if (Restart === 'always') {
      await sleep(Number(RestartSec) * 1_000);
      continue;
    }
    if ((status === 0 ? SuccessAction : FailureAction) === 'poweroff') spawnSync('poweroff');
    return;
  }
}

function readUnit(name: string): Unit {
  const settings = [...readFileSync(fileOf(name), 'utf8').matchAll(/^(\w+)=(.*)$/gm)];
  return Object.fromEntries(settings.map(([, key, value]) => [key, value])) as unknown as Unit;
}

function fileOf(name: string): string {
  return `/etc/systemd/system/${name}`;
}
