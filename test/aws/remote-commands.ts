/** Checks of `skep exec` through the control API. `inShell` runs a line of the shell, in which `"$@"` is `skep`. */
import type { Running } from 'skep/testing';
import { expect } from 'vitest';

export async function expectToRunCommands(inShell: (line: string) => Running, slot: string): Promise<void> {
  const run = (line: string) => inShell(line.replaceAll('EXEC', `"$@" exec ${slot}`)).finished;
  expect(await run(`echo hello | EXEC 'echo $SKEP_SLOT; cat >&2; exit 7'`)).toEqual({
    code: 7,
    stdout: `${slot}\n`,
    stderr: 'hello\n',
  });
  expect(await run(`EXEC printf '%s|' '$SKEP_SLOT' "it's" ''`)).toMatchObject({
    stdout: "$SKEP_SLOT|it's||",
  });
  expect(await run(`echo 'echo $((6 * 7)); exit 3' | EXEC`)).toMatchObject({ code: 3, stdout: '42\n' });
  expect(await run('EXEC no-such-program')).toMatchObject({
    code: 127,
    stderr: expect.stringMatching(/not found/),
  });
  expect(await run(`yes | EXEC 'head -n 1; kill -9 $$'`)).toMatchObject({ code: 137, stdout: 'y\n' });

  // The bytes stay unread at both ends for longer than an HTTP server would wait.
  const copied = await run(`file=$(mktemp); head -c 20000000 /dev/urandom >$file
    EXEC 'sleep 35; cat' <$file | (sleep 70; cmp - $file) && rm $file`);
  expect(copied).toEqual({ code: 0, stdout: '', stderr: '' });

  const sleeper = inShell(`exec "$@" exec ${slot} 'echo $$; exec sleep 1d'`);
  const pid = await sleeper.line();
  sleeper.child.kill('SIGINT');
  expect((await sleeper.finished).code).toBe(130);
  await expect
    .poll(() => run(`EXEC 'grep -q sleep /proc/${pid}/cmdline'`), { timeout: 60_000 })
    .not.toMatchObject({ code: 0 });
}

/** `script` gives `skep` a terminal. */
export async function expectTerminal(inShell: (line: string) => Running, slot: string): Promise<void> {
  const onTerminal = (words: string, typing = 'true') =>
    inShell(
      `(${typing}; sleep 1d) 2>&- | (script -qec "stty cols 91 rows 33; $* exec ${slot} ${words}" /dev/null; echo "code $?")`,
    );
  async function linesOf({ line, child }: Running): Promise<string[]> {
    const lines: string[] = [];
    while (!lines.at(-1)?.startsWith('code ')) lines.push((await line()).trim());
    process.kill(-child.pid!, 'SIGKILL');
    return lines;
  }
  const numbers = Array.from({ length: 50_000 }, (_, index) => String(index + 1));
  expect(await linesOf(onTerminal(`'stty size; seq 50000; exit 4'`))).toEqual([
    '33 91',
    ...numbers,
    'code 4',
  ]);
  const shell = await linesOf(onTerminal('', `echo 'tty; exit 5'`));
  expect(shell.join('\n')).toMatch(/\/dev\/pts\/\d+\n.*code 5$/s);
}
