import { expect, it, onTestFinished } from 'vitest';
import { productImage } from '../containers/image.ts';
import { chart, createNamespace, loadImage, type Namespace } from './cluster.ts';

it('keeps the token in an upgrade', async () => {
  const { helm, kubectl, remove }: Namespace = await createNamespace();
  onTestFinished(remove);
  const token = () => kubectl('get', 'secret', 'skep', '--output', 'jsonpath={.data.token}');
  await helm('install', 'skep', chart, '--set', `image=${await loadImage(productImage())}`);
  const before = await token();
  await helm('upgrade', 'skep', chart, '--reuse-values');
  expect(await token()).toBe(before);
});
