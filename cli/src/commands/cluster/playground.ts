/** `skep playground` serves the playground, or writes it to a folder. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { absolutePath, parsePort } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { printable } from '../../basics/terminal/format.ts';
import { aborted } from '../../basics/timing.ts';
import { playgroundFiles, servePlayground } from '../../operations/playground/playground-server.ts';

export function playgroundCommand(perform: Perform): Command {
  return new Command('playground')
    .option('--build <dir>', 'write the static site to this folder instead of serving it', absolutePath)
    .option('--port <port>', 'local port to serve it on; 0 picks a free one', parsePort, 0)
    .option('--json', 'print the result as JSON')
    .action((flags: { build?: string; port: number; json?: boolean }) =>
      perform(flags, async ({ host, output, interrupts }) => {
        if (flags.build === undefined) {
          const url = await servePlayground(host, flags.port);
          output.result({ url });
          output.line(`The playground is at ${url} until you press Ctrl-C.`);
          await aborted(interrupts.signal);
          return;
        }
        const files = playgroundFiles();
        mkdirSync(flags.build, { recursive: true });
        for (const [name, content] of files) writeFileSync(join(flags.build, name), content);
        output.result({ folder: flags.build, files: [...files.keys()] });
        output.line(`Wrote the playground to ${printable(flags.build)}.`);
        output.line('Open its index.html in a browser, or copy the folder to any web server.');
      }),
    );
}
