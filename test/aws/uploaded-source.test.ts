import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FileSystem } from 'aws-cdk-lib/core';
import { expect, it, onTestFinished } from 'vitest';
import { sourceFilter } from '../../infra/lib/image-builder.ts';
import { root } from '../../tools/current-build.ts';
import { imageName } from '../containers/image.ts';

it('a deployment uploads all sources of the tests’ image, so the emulator need not build it again', () => {
  const upload = mkdtempSync(join(tmpdir(), 'skep-upload-'));
  onTestFinished(() => rmSync(upload, { recursive: true }));
  FileSystem.copyDirectory(root, upload, sourceFilter(root));
  expect(imageName('plain', upload)).toBe(imageName('plain'));
});
