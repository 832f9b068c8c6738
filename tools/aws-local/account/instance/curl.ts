#!/usr/bin/env node
/** Fake curl, with the options that user data needs to read the instance metadata. */
import { parseArgs } from 'node:util';

const flag = { type: 'boolean' } as const;
const one = { type: 'string' } as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { silent: flag, 'show-error': flag, fail: flag, retry: one, request: one, header: one },
});
const [name, value] = values.header!.split(': ');
const response = await fetch(positionals[0]!, {
  method: values.request ?? 'GET',
  headers: { [name!]: value! },
});
if (response.ok) process.stdout.write(await response.text());
else process.exitCode = 22;
