#!/usr/bin/env node
// The `skep` command, in plain JavaScript so that old versions of Node can start it. Skep needs Node 24, so
// an older Node runs this file again with the Node that npm installed.
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import module from 'node:module';
import { constants, homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { isatty } from 'node:tty';
import { fileURLToPath, pathToFileURL } from 'node:url';

const NEEDED_MAJOR = 24;
const PROGRAM = 'skep.mjs';

// `nohup` makes a command ignore SIGHUP, but Node undoes that when it starts. `nohup` also redirects the streams that
// are terminals, so ignore the signal if none is left. Only Linux's `nohup` redirects standard input.
const hasTerminal = isatty(1) || isatty(2) || (process.platform === 'linux' && isatty(0));
if (!hasTerminal) process.on('SIGHUP', () => {});

/** Caches compiled code for this process and its children, so that each node need not compile it again. */
function keepCompiledCode() {
  const folder = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'skep');
  const { directory } = module.enableCompileCache(folder);
  if (directory !== undefined) process.env.NODE_COMPILE_CACHE ??= directory;
}

/** Returns the folder of the build. An installed package is a build. A clone builds when a source has changed. */
async function buildFolder() {
  const installed = dirname(import.meta.dirname);
  if (existsSync(join(installed, PROGRAM))) return installed;
  const { currentBuild } = await import('../../tools/current-build.ts');
  return currentBuild().catch((error) => {
    console.error(
      `skep: Cannot build Skep. Check that you ran npm ci and can write to the clone.\n${error.message}`,
    );
    process.exit(1);
  });
}

function installedNode() {
  try {
    const manifest = module.createRequire(import.meta.url).resolve('node/package.json');
    const program = join(dirname(manifest), 'bin', process.platform === 'win32' ? 'node.exe' : 'node');
    return existsSync(program) ? program : undefined;
  } catch {
    return undefined;
  }
}

function handOver(program) {
  // The IPC channel closes if this process is killed, which makes the child exit too.
  const child = spawn(program, [fileURLToPath(import.meta.url), ...process.argv.slice(2)], {
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
  });
  for (const signal of ['SIGINT', 'SIGTERM', ...(hasTerminal ? ['SIGHUP'] : [])])
    process.on(signal, () => child.kill(signal));
  child.on('error', (error) => {
    console.error(`skep: Cannot start ${program} (${error.message}). Run npm install again.`);
    process.exitCode = 1;
  });
  child.on('exit', (code, signal) => {
    process.exitCode = code ?? 128 + (constants.signals[signal] ?? 0);
  });
}

if (Number.parseInt(process.versions.node, 10) >= NEEDED_MAJOR) {
  keepCompiledCode();
  await import(pathToFileURL(join(await buildFolder(), PROGRAM)).href);
} else {
  const program = installedNode();
  if (program) {
    handOver(program);
  } else {
    console.error(
      `skep: Skep needs Node ${NEEDED_MAJOR} or newer, but this is ${process.version}. Upgrade Node, or run npm install in your clone of Skep to get a local copy.`,
    );
    process.exitCode = 1;
  }
}
