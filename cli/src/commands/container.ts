/** `skep container` gives the process runner a Linux system on any computer that has Docker. */
import { Command, InvalidArgumentError, Option } from 'commander';
import type { Perform } from '../basics/context.ts';
import { usageError } from '../basics/failure.ts';
import { runContainer } from '../operations/container/run-container.ts';

const HELP = `
Use it where the process runner cannot run programs, as on a Mac. It needs Docker, and builds its image if necessary.
The container runs without Docker's seccomp and AppArmor profiles and with an unmasked /proc, so run only code that
you trust. Power cuts, a group's user or image, and the runners docker, kubernetes and aws do not work there.
Exits with the exit code of the command.

  skep container
  skep container --install redis-server hunt redis.yaml`;

export function containerCommand(perform: Perform): Command {
  return new Command('container')
    .argument('[command...]', 'a skep command, such as: run replicas.yaml (default: a shell)')
    .option('--install <packages>', 'Debian packages to add, separated by commas; repeatable', parsePackages)
    .addOption(
      new Option('--base-image <name>', 'Debian image with Node 24 to build on')
        .env('SKEP_BASE_IMAGE')
        .default('node:24-slim'),
    )
    .passThroughOptions()
    .addHelpText('after', HELP)
    .action((words: string[], { install = [], baseImage }: { install?: string[]; baseImage: string }) =>
      perform({}, async (context) => {
        const args = words[0] === 'skep' ? words.slice(1) : words;
        if (context.env.SKEP_CONTAINER === '1')
          throw usageError('This shell is already in the container. Run your command directly.');
        if (args[0] === 'up' || args.includes('--keep'))
          throw usageError(
            'The cluster would end with this command, because its container does. Open a shell with `skep container`, and run the command there.',
          );
        return runContainer(context, { baseImage, packages: install.toSorted() }, args);
      }),
    );
}

function parsePackages(text: string, previous: readonly string[] = []): string[] {
  const names = text.split(',');
  if (names.every((name) => /^[a-z0-9][\w+.:=~-]+$/.test(name))) return [...previous, ...names];
  throw new InvalidArgumentError('Use the names of Debian packages, such as redis-server,golang.');
}
