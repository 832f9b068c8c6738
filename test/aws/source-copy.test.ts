import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { FileSystem } from 'aws-cdk-lib/core';
import { expect, it, onTestFinished } from 'vitest';
import { sourceFilter } from '../../infra/lib/image-builder.ts';
import { imageName } from '../containers/image.ts';
import { SourceCopy } from './source-copy.ts';

it('needs a new image only after a change, and leaves the checkout alone', { timeout: 120_000 }, () => {
  const home = mkdtempSync(join(tmpdir(), 'skep-source-copy-'));
  onTestFinished(() => rmSync(home, { recursive: true }));
  const source = new SourceCopy({ environment: { HOME: home }, state: home });
  const imageOfUpload = () => {
    const upload = mkdtempSync(join(home, 'upload-'));
    FileSystem.copyDirectory(source.root, upload, sourceFilter(source.root));
    return imageName('plain', upload);
  };
  const original = imageName('plain');
  expect(imageOfUpload()).toBe(original);

  source.runAtStart('agent', "console.log('changed');");
  expect(imageOfUpload()).not.toBe(original);
  expect(imageName('plain')).toBe(original);
});
