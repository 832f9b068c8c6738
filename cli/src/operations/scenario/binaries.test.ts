import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { requireFittingBinaries } from './binaries.ts';

const folder = mkdtempSync(join(tmpdir(), 'skep-binaries-'));
mkdirSync(join(folder, 'bin'));
afterAll(() => rmSync(folder, { recursive: true }));

/** The first bytes of programs for these machines. */
const headers = {
  'Linux on amd64': '7f454c4602010100000000000000000002003e00',
  'Linux on arm64': '7f454c460201010000000000000000000200b700',
  'Linux on another architecture': '7f454c460201010000000000000000000200f300',
  'FreeBSD on arm64': '7f454c460201010900000000000000000200b700',
  macOS: 'cffaedfe0c00000100000000020000000e000000',
  Windows: '4d5a90000300000004000000ffff00008b000000',
};

function checkOnArm(content: Buffer, command: string | string[], files = ['bin']) {
  writeFileSync(join(folder, 'bin/app'), Buffer.concat([content, Buffer.alloc(100, ' ')]));
  return () => requireFittingBinaries(folder, [{ count: 1, command, files }], 'arm64');
}

it.each(Object.entries(headers))('knows a program for %s', (target, hex) => {
  const check = checkOnArm(Buffer.from(hex, 'hex'), ['bin/app']);
  if (target === 'Linux on arm64') expect(check).not.toThrow();
  else expect(check).toThrow(`bin/app is a program for ${target}, but the nodes run Linux on arm64.`);
});

const foreign = Buffer.from(headers['Linux on amd64'], 'hex');

it.each(['./bin/app --port 1', 'exec bin/app', 'DEBUG=1 bin/app; true'])(
  'finds the program in %j',
  (command) => {
    expect(checkOnArm(foreign, command)).toThrow('SKEP_ARCH');
  },
);

it('accepts a script, an argument, and a file that the nodes do not get', () => {
  expect(checkOnArm(Buffer.from('#!/bin/sh\n'), ['bin/app'])).not.toThrow();
  expect(checkOnArm(foreign, ['qemu-x86_64', 'bin/app'])).not.toThrow();
  expect(checkOnArm(foreign, ['bin/app'], ['other'])).not.toThrow();
});
