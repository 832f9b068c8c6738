import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Report } from './report.ts';

it('hides secrets, including those that it learns later', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'skep-report-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const report = new Report(join(folder, 'report.md'));
  const value = 'hunter2hunter2';
  const lines = [
    `http://127.0.0.1/#token=${value}`,
    `?X-Amz-Signature=${value}&X-Amz-Security-Token=${value}`,
    `authorization: Bearer ${value}`,
    JSON.stringify({ token: value, config: JSON.stringify({ SecretAccessKey: value }) }),
    'ASIAHUNTER2HUNTER2AB in account 123456789012',
  ];
  await report.step('First', async () => report.log(lines.join('\n')));
  report.hide('123456789012');
  await report.step('Second', () => Promise.reject(new Error('No luck.')));
  const text = readFileSync(report.path, 'utf8');
  expect(text).not.toMatch(/hunter2|123456789012/i);
  expect(text).toMatch(/First \| passed.*Second \| failed.*in account.*No luck/s);
  expect(report.passed).toBe(false);
});
