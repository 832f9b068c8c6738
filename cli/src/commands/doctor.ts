/** `skep doctor` checks the requirements of each runner and of the other BitTorrent clients. */
import { clientPrograms } from '@skep/contract';
import { installing } from '@skep/linux/computer';
import { Argument, Command, InvalidArgumentError } from 'commander';
import { timeOption } from '../basics/arguments.ts';
import type { Perform } from '../basics/context.ts';
import { exitCodes } from '../basics/exit-codes.ts';
import { usageError } from '../basics/failure.ts';
import { withAccountOptions } from '../runners/aws/flags.ts';
import type { AwsFlags, RunnerFlags } from '../runners/interface/flags.ts';
import {
  checkAll,
  checkLines,
  isReady,
  type Requirement,
  succeeds,
} from '../runners/interface/requirement.ts';
import { hasKubernetesFlags, runnersFor, withKubernetesOptions } from '../runners/registry.ts';

interface DoctorFlags extends RunnerFlags, AwsFlags {
  /** Milliseconds. */
  readonly timeout: number;
}

const clientRequirements = Object.entries(clientPrograms).map(
  ([name, { probe, debian }]): Requirement => ({ name, ...installing(debian), check: succeeds(probe) }),
);
const subjects = [...runnersFor('run'), { name: 'clients', requirements: () => clientRequirements }];
/** These runners work without further programs, so a failure means that the installation is broken. */
const basicRunners = ['sim', 'process'];

export function doctorCommand(perform: Perform): Command {
  return withAccountOptions(withKubernetesOptions(new Command('doctor')))
    .addArgument(
      new Argument('[name...]', 'check only these runners, or the other BitTorrent clients').choices(
        subjects.map(({ name }) => name),
      ),
    )
    .option('--image <name>', 'container image to look for, instead of the default one', parseImage)
    .addOption(timeOption('--timeout', 'maximum time for each check', { byDefault: '10s', max: '10m' }))
    .option('--json', 'print the result as JSON')
    .addHelpText(
      'after',
      '\nThe exit status is 1 if a named runner or client is not ready. Without names, only sim and process count.' +
        '\nIf you name aws, the command also asks AWS whether the default cluster fits into your account.' +
        '\n`skep aws deploy` checks your own cluster before it asks for confirmation.',
    )
    .action((names: string[], flags: DoctorFlags) =>
      perform(flags, async (context) => {
        if ((flags.region ?? flags.profile) !== undefined && !names.includes('aws'))
          throw usageError('--region and --profile apply only to AWS. Use `skep doctor aws`.');
        if (hasKubernetesFlags(flags) && names.length > 0 && !names.includes('kubernetes'))
          throw usageError('--context, --namespace, --values and --registry apply only to Kubernetes.');
        const chosen = subjects.filter(({ name }) => names.length === 0 || names.includes(name));
        const results = await Promise.all(
          chosen.map(async ({ name, requirements }) => {
            const wanted = requirements({ ...flags, runner: names.includes(name) ? name : undefined });
            const checks = await checkAll(context, wanted, flags.timeout);
            const isKnown = checks.every(
              ({ state, onlyFor }) => state !== 'unknown' || onlyFor !== undefined,
            );
            return { name, ready: isKnown && checks.every(isReady), checks };
          }),
        );
        const required = names.length > 0 ? names : basicRunners;
        const ok = results.every(({ name, ready }) => ready || !required.includes(name));
        const { output } = context;
        output.result({ ok, results });
        for (const { name, ready, checks } of results) {
          const verdict = checks.every(isReady) ? 'not fully checked' : 'not ready';
          output.line(`${name}: ${ready ? 'ready' : verdict}`);
          for (const line of checkLines(checks)) output.line(line);
        }
        return ok ? exitCodes.ok : exitCodes.failed;
      }),
    );
}

/** The name appears in a command that the user may paste into a shell. */
function parseImage(text: string): string {
  if (/^\w[\w.:/@-]*$/.test(text)) return text;
  throw new InvalidArgumentError('Use the name of an image, such as skep:latest.');
}
