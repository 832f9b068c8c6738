#!/usr/bin/env node
// The `skep` command. Plain JavaScript that any Node can read: Skep's TypeScript is run by Node 24 itself, so
// an older Node looks for the one that npm installed beside Skep and hands over to it.
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import module, { createRequire } from 'node:module';
import { constants, homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const neededMajor = 24;
/**
 * Node compiles TypeScript in each process, and a cluster is many processes. So the compiled code is kept in the user's
 * cache folder, for the processes that Skep starts too.
 */
function keepCompiledCode() {
  const folder = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'skep');
  const { directory } = module.enableCompileCache(folder);
  if (directory !== undefined) process.env.NODE_COMPILE_CACHE ??= directory;
}

/** What to run: the bundle, or the sources with SKEP_DEBUG, because errors are easier to find there. */
async function program() {
  // An installed package contains only compiled code; see scripts/pack.ts.
  const compiled = new URL('../src/command-line.js', import.meta.url);
  if (existsSync(compiled)) return compiled.href;
  const sources = '../src/command-line.ts';
  if (process.env.SKEP_DEBUG) return sources;
  const { bundledCommandLine } = await import('../src/bundle.ts');
  // The folder may belong to another user.
  return bundledCommandLine().then(
    (path) => pathToFileURL(path).href,
    () => sources,
  );
}

function installedNode() {
  try {
    const manifest = createRequire(import.meta.url).resolve('node/package.json');
    const program = join(dirname(manifest), 'bin', process.platform === 'win32' ? 'node.exe' : 'node');
    return existsSync(program) ? program : undefined;
  } catch {
    return undefined;
  }
}

function handOver(program) {
  // The channel tells the child when this process is killed: it then ends too instead of living on unseen.
  const child = spawn(program, [fileURLToPath(import.meta.url), ...process.argv.slice(2)], {
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
  });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill(signal));
  child.on('error', (error) => {
    console.error(`skep: ${program} could not be started (${error.message}): run npm install again`);
    process.exitCode = 1;
  });
  child.on('exit', (code, signal) => {
    process.exitCode = code ?? 128 + (constants.signals[signal] ?? 0);
  });
}

if (Number.parseInt(process.versions.node, 10) >= neededMajor) {
  keepCompiledCode();
  await import(await program());
} else {
  const program = installedNode();
  if (program) {
    handOver(program);
  } else {
    console.error(
      `skep: Node ${neededMajor} or newer is needed, this is ${process.version}: run npm install in Skep's folder, which brings it, or install a newer Node`,
    );
    process.exitCode = 1;
  }
}
