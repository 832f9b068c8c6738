import { expect, it } from 'vitest';
import { CrashReason } from './crash-reason.ts';

/** The output of real programs, with shorter stacks. */
const crashes = [
  {
    language: 'Go',
    output: ['panic: no lease', '', 'goroutine 1 [running]:', 'main.main()', '\t./main.go:3 +0x15'],
    reason: 'panic: no lease',
  },
  {
    language: 'Rust',
    output: [
      "thread 'main' (18507) panicked at main.rs:1:13:",
      'no lease',
      'stack backtrace:',
      '   0: std::panicking::begin_panic::<&str>',
      'note: Some details are omitted, run with `RUST_BACKTRACE=full` for a verbose backtrace.',
    ],
    reason: "thread 'main' (18507) panicked at main.rs:1:13: no lease",
  },
  {
    language: 'Python',
    output: [
      'Traceback (most recent call last):',
      '  File "<string>", line 1, in <module>',
      'sqlite3.OperationalError: no such table: leases',
    ],
    reason: 'sqlite3.OperationalError: no such table: leases',
  },
  {
    language: 'Python, whose exception has an unusual name',
    output: [
      'Traceback (most recent call last):',
      '  File "<string>", line 1, in <module>',
      '    raise Empty',
      '_queue.Empty',
    ],
    reason: '_queue.Empty',
  },
  {
    language: 'Java',
    output: [
      'Exception in thread "main" java.lang.IllegalStateException: no lease',
      '\tat Main.main(Main.java:1)',
    ],
    reason: 'Exception in thread "main" java.lang.IllegalStateException: no lease',
  },
  {
    language: 'C',
    output: ["app: main.c:2: main: Assertion `lease' failed.", 'Aborted'],
    reason: "app: main.c:2: main: Assertion `lease' failed.",
  },
];

it.each(crashes)('names the reason for a crash in $language', ({ output, reason }) => {
  const found = new CrashReason();
  for (const line of ['listening', ...output]) found.take(line, 0);
  expect(found.text).toBe(reason);
});

it('names the line before a usage text, unless the program has survived that', () => {
  const found = new CrashReason();
  for (const line of ['starting', 'no flag -x', '', 'Usage:', '  --help']) found.take(line, 0);
  expect([found.ofFailure, found.signs(0)]).toEqual(['no flag -x', {}]);
  found.take('listening', 5_000);
  expect(found.ofFailure).toBeUndefined();
});
