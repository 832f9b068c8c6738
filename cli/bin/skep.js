#!/usr/bin/env node
// The `skep` command, in plain JavaScript so that old versions of Node can start it. Skep needs Node 24, so
// an older Node runs this file again with the Node that npm installed.
import module from 'node:module';

// `import` evaluates the lazy getters of a built-in module, which load many more modules. `require` does not.
const require = module.createRequire(import.meta.url);
const fs = require('node:fs');
const { constants, homedir } = require('node:os');
const { dirname, join } = require('node:path');
const { isatty } = require('node:tty');
const { fileURLToPath, pathToFileURL } = require('node:url');

const NEEDED_MAJOR = 24;
const DIGEST_BYTES = 20;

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
async function buildFolder(program) {
  const installed = dirname(import.meta.dirname);
  if (fs.existsSync(join(installed, program))) return installed;
  const { currentBuild } = await import('../../tools/current-build.ts');
  return currentBuild(program).catch((error) => {
    console.error(
      `skep: Cannot build Skep. Check that you ran npm ci and can write to the clone.\n${error.message}`,
    );
    process.exit(1);
  });
}

/**
 * Returns a script that evaluates to a CommonJS bundle's function. Caches the bytecode of all its functions.
 * Node's own compile cache holds only the top level, so each start would compile every function that it calls.
 */
function compileWithCache(filename) {
  const { createHash, hash, randomUUID } = require('node:crypto');
  const { Script } = require('node:vm');
  const bytes = fs.readFileSync(filename);
  const source = `(function (require) {${bytes}\n})`;
  // V8 may crash on damaged data, and it accepts the data of any other source of the same length.
  const digestOf = (data) => createHash('sha1').update(bytes).update(data).digest();
  // Each version of Node has its own folder. Each copy of Skep has one file there, which a new build replaces.
  const folder = module.getCompileCacheDir();
  if (folder === undefined) return new Script(source, { filename });
  const path = join(folder, `skep-${hash('sha1', import.meta.url)}`);
  try {
    const saved = fs.readFileSync(path);
    const cachedData = saved.subarray(DIGEST_BYTES);
    if (digestOf(cachedData).equals(saved.subarray(0, DIGEST_BYTES))) {
      const script = new Script(source, { filename, cachedData });
      if (script.cachedDataRejected) fs.rm(path, () => {});
      return script;
    }
  } catch {
    // The first start has no cache.
  }
  // Other processes may start at the same time, so the file must appear in one step.
  const draft = `${path}.${randomUUID()}`;
  try {
    fs.accessSync(folder, fs.constants.W_OK);
    // Compile all functions now. A cache saved at exit would lack those that V8 drops during a long transfer.
    const { setFlagsFromString } = require('node:v8');
    setFlagsFromString('--no-lazy');
    const script = new Script(source, { filename });
    setFlagsFromString('--lazy');
    const data = script.createCachedData();
    fs.writeFileSync(draft, Buffer.concat([digestOf(data), data]));
    fs.renameSync(draft, path);
    return script;
  } catch {
    // The cache is optional, so a read-only or full disk is no error.
    fs.rm(draft, () => {});
    return new Script(source, { filename });
  }
}

function installedNode() {
  try {
    const manifest = require.resolve('node/package.json');
    const program = join(dirname(manifest), 'bin', process.platform === 'win32' ? 'node.exe' : 'node');
    return fs.existsSync(program) ? program : undefined;
  } catch {
    return undefined;
  }
}

function handOver(program) {
  // The IPC channel closes if this process is killed, which makes the child exit too.
  const { spawn } = require('node:child_process');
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
  const isTransfer = ['get', 'seed'].includes(process.argv[2]);
  const program = isTransfer ? 'transfer.cjs' : 'skep.mjs';
  const path = join(await buildFolder(program), program);
  if (isTransfer) compileWithCache(path).runInThisContext()(require);
  else await import(pathToFileURL(path).href);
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
