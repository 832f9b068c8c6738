/** Runs the commands of `skep exec` that arrive through the control API. */
import { randomUUID } from 'node:crypto';
import { closeSync, constants, openSync } from 'node:fs';
import { Socket } from 'node:net';
import { constants as system } from 'node:os';
import { startScript, withPipe } from './named-pipes.ts';
import type { CommandLine, Program, RunCommand } from './programs.ts';
import { quote } from './shell.ts';

/**
 * A terminal must be created in the container that uses it, and an image may have no tool for that. In Skep's BusyBox, only telnetd
 * can do it. With `-i`, that uses its stdin and stdout, and opens no port.
 */
const inTerminal = ['/.skep/busybox', 'telnetd', '-i', '-f', '/dev/null', '-l', '/.skep/skep-terminal.sh'];

/** `folder` is the one that the agent and the program share. */
export function commandRunner(folder: string, isImage: boolean): RunCommand {
  const withPipes = (use: (pipes: [string, string, string]) => Promise<void>) =>
    withPipe(folder, (input) =>
      withPipe(folder, (output) => withPipe(folder, (errors) => use([input, output, errors]))),
    );

  return (programs, place, line, use) =>
    withPipes(async (pipes) => {
      // These ends let both sides open the pipes without waiting. While they are open, nobody sees the end of a pipe.
      const keepers = pipes.map((pipe) => openSync(pipe, constants.O_RDWR));
      const closeKeepers = () => {
        for (const keeper of keepers.splice(0)) closeSync(keeper);
      };
      const reader = (pipe: string) =>
        new Socket({ fd: openSync(pipe, constants.O_RDONLY), writable: false });
      const stdin = new Socket({ fd: openSync(pipes[0], constants.O_WRONLY), readable: false });
      // A command need not read its input.
      stdin.on('error', () => undefined);
      const [stdout, stderr] = [reader(pipes[1]), reader(pipes[2])];
      const endMark = randomUUID();
      let program: Program | undefined;
      try {
        const env = { ...place.env, ...terminalVariables(line, endMark) };
        const words = line.terminal ? inTerminal : line.command;
        const step = await startScript(programs, isImage, ['skep-command.sh', ...pipes, ...words], {
          ...place,
          env,
        });
        program = step.program;
        if ((await step.opened) === undefined)
          throw new Error(`The command cannot start. ${program.output()}`);
        closeKeepers();
        let terminalCode: number | undefined;
        const onEnd = (code: number) => {
          terminalCode = code;
          void step.program.stop();
        };
        await use({
          write: (data) => new Promise((done) => stdin.write(data, () => done())),
          endInput: () => stdin.destroy(),
          stdout: line.terminal ? terminalOutput(stdout, endMark, onEnd) : stdout,
          stderr,
          exitCode: program.exited.then(
            // If telnetd ends by itself, the command's result is unknown, so it must not look like a success.
            ({ code, signal }) =>
              line.terminal
                ? (terminalCode ?? (code || 1))
                : (code ?? 128 + system.signals[signal as NodeJS.Signals]),
          ),
        });
      } finally {
        closeKeepers();
        for (const stream of [stdin, stdout, stderr]) stream.destroy();
        await program?.stop();
      }
    });
}

function terminalVariables({ command, terminal }: CommandLine, endMark: string): Record<string, string> {
  if (terminal === undefined) return {};
  const words = [endMark, String(terminal.columns), String(terminal.rows), ...command];
  return { TERM: terminal.type, SKEP_TERMINAL: words.map(quote).join(' ') };
}

/**
 * Yields what the command prints between the marks of skep-terminal.sh. The last mark has the exit code. If it is split between two
 * chunks, it reaches the user's terminal, which ignores it.
 */
async function* terminalOutput(
  chunks: AsyncIterable<Buffer>,
  endMark: string,
  onEnd: (code: number) => void,
) {
  const end = new RegExp(`\x1b]${endMark};(\\d+)\x07`);
  let hasBegun = false;
  let recent = '';
  for await (const chunk of chunks) {
    let text = chunk.toString('latin1');
    if (!hasBegun && !text.includes('\0')) continue;
    if (!hasBegun) text = text.slice(text.indexOf('\0') + 1);
    hasBegun = true;
    recent = recent.slice(-2 * endMark.length) + text;
    // Telnet doubles the byte 255.
    yield Buffer.from(text.replace(end, '').replaceAll('\xff\xff', '\xff'), 'latin1');
    const code = end.exec(recent)?.[1];
    if (code !== undefined) return onEnd(Number(code));
  }
}
