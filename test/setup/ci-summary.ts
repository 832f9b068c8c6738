/**
 * Prints the end of the log of `.ci/run` from the JSON reports of vitest that the arguments name: each failure, and
 * then the numbers of passed and failed tests. Some CI services keep only the end of a log, so failures come last.
 */
import { existsSync, readFileSync } from 'node:fs';
import { basename, relative } from 'node:path';
import type { JsonTestResults } from 'vitest/node';

const MAX_MESSAGE_LENGTH = 2000;
let passed = 0;
let failed = 0;

function fail(name: string, message: string): void {
  failed++;
  console.log(`FAILED ${name}\n${message.slice(0, MAX_MESSAGE_LENGTH)}\n`);
}

for (const path of process.argv.slice(2)) {
  if (!existsSync(path)) {
    fail(basename(path), 'vitest left no report. Its output is above.');
    continue;
  }
  const report: JsonTestResults = JSON.parse(readFileSync(path, 'utf8'));
  passed += report.numPassedTests;
  for (const file of report.testResults.filter(({ status }) => status === 'failed')) {
    const name = relative('.', file.name);
    const tests = file.assertionResults.filter(({ status }) => status === 'failed');
    for (const test of tests) fail(`${name} > ${test.fullName}`, test.failureMessages?.join('\n') ?? '');
    if (tests.length === 0) fail(name, file.message || 'A hook failed. Its error is above.');
  }
}
console.log(`${passed} passed, ${failed} failed`);
