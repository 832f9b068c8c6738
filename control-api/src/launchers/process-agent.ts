/**
 * Bundles the agent into one file. Compared with loading about 300 modules, this saves 0.2 s of CPU time for
 * each process in a cluster.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { sharingEsbuild } from './esbuild.ts';

/**
 * Bundles the installed agent into a subdirectory of `directory` and returns the program's path. The
 * subdirectory is named by content hash, because running agents may still need an older version.
 */
export function bundleAgent(directory: string): Promise<string> {
  return sharingEsbuild(() => bundle(directory));
}

async function bundle(directory: string): Promise<string> {
  // Import esbuild on demand: the `skep` package installs it, but the container image does not.
  const { build } = await import('esbuild');
  const { outputFiles } = await build({
    entryPoints: {
      agent: fileURLToPath(import.meta.resolve('@skep/node-agent/main')),
    },
    outdir: directory,
    outExtension: { '.js': '.cjs' },
    ...{ bundle: true, platform: 'node', target: 'node24', format: 'cjs', logLevel: 'silent', write: false },
    // Each agent keeps the program's text in memory. Names stay, for stack traces.
    ...{ minifyWhitespace: true, lineLimit: 120, legalComments: 'none' },
    // The output is CommonJS, which starts about 20 ms faster than an ES module but has no `import.meta`.
    define: { 'import.meta.url': 'moduleUrl' },
    banner: { js: "const moduleUrl = require('node:url').pathToFileURL(__filename).href;" },
  });
  const digest = createHash('sha256');
  for (const { contents } of outputFiles) digest.update(contents);
  const folder = join(directory, `agent-${digest.digest('hex').slice(0, 16)}`);
  if (!existsSync(folder)) {
    const draft = `${folder}.${process.pid}.new`;
    rmSync(draft, { recursive: true, force: true });
    mkdirSync(draft, { recursive: true });
    // Flush, because a power cut could otherwise leave empty files that every later start would use.
    for (const { path, contents } of outputFiles)
      writeFileSync(join(draft, basename(path)), contents, { flush: true });
    renameSync(draft, folder);
  }
  return join(folder, 'agent.cjs');
}
