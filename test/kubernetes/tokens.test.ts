/** The admin's token of a Helm release. */
import { expect, it, onTestFinished } from 'vitest';
import { expectSuccess } from '../compatibility/upgrade-journey.ts';
import { openLab } from './lab.ts';

it('rotates the admin token into the Secret, and lets its owner back in', { timeout: 600_000 }, async () => {
  const { skep, kubectl, image, name } = await openLab();
  onTestFinished(() => skep('down', '--yes').then(() => undefined), 300_000);
  const place = ['--runner', 'kubernetes', '--namespace', name, '--image', image];
  expectSuccess(await skep('up', '--bootstrap', '1', '--peers', '0', ...place));
  const { stdout } = await skep('tokens', 'rotate', 'admin');
  expect(`${atob(await kubectl('get', 'secret', 'skep', '--output=jsonpath={.data.token}'))}\n`).toBe(stdout);
  expectSuccess(await skep('status'));

  const token = 'a-token-that-the-owner-of-the-release-has-chosen';
  await kubectl('patch', 'secret', 'skep', '--patch', JSON.stringify({ stringData: { token } }));
  const listing = async () => (await skep('tokens', 'list')).stdout;
  await expect.poll(listing, { timeout: 180_000, interval: 3_000 }).toMatch(/^admin +admin +- /m);
});
