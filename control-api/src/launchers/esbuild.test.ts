import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { expect, it, onTestFinished, vi } from 'vitest';
import { sharingEsbuild } from './esbuild.ts';
import { bundleAgent } from './process-agent.ts';

const esbuildChildren = () => spawnSync('pgrep', ['-P', `${process.pid}`, 'esbuild']).stdout.toString();

it('finishes a build that outlasts the bundling of the agent, and then stops esbuild', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'skep-esbuild-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const agent = bundleAgent(directory);
  const { outputFiles } = await sharingEsbuild(() =>
    build({
      stdin: { contents: 'late()' },
      write: false,
      plugins: [{ name: 'wait', setup: ({ onStart }) => onStart(() => agent.then(() => undefined)) }],
    }),
  );
  expect(outputFiles[0]!.text).toBe('late();\n');
  await vi.waitFor(() => expect(esbuildChildren()).toBe(''), { timeout: 10_000 });
});
