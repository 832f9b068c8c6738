/** Points the units of `skep service install` at this command, and restarts them. */
import { writeFileSync } from 'node:fs';
import { isTooOld } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { isEarlier } from '@skep/contract/versions';
import { shellCommand } from '@skep/experiments/shell-command';
import { build, version } from '@skep/host/version';
import { readDaemonRecord } from '../../api/records.ts';
import { describeVersion, tooOldRefusal, versionAt } from '../../api/versions.ts';
import type { Context } from '../../basics/context.ts';
import { printable } from '../../basics/terminal/format.ts';
import { type SkepVersion, type UpgradeFlags, upgradeFailure } from '../../runners/interface/upgrade.ts';
import { serviceCommandLine } from '../daemon/supervision.ts';
import { type PlannedUpgrade, refuseDowngrade } from '../upgrade/control-api.ts';
import { type ServiceKind, serviceDirectory, serviceKinds } from './settings.ts';
import { hasRights, systemctl } from './systemctl.ts';
import { type InstalledUnit, ownCommand, readUnit, unitName, withOwnCommand } from './unit.ts';

export interface ServicePlan {
  readonly steps: PlannedUpgrade[];
  /** For each service that this command cannot change, what the user must do. */
  readonly advice: string[];
}

/** Rejects with `CliError` if the change would be a downgrade that the user has not asked for. */
export async function planServices(context: Context, flags: UpgradeFlags): Promise<ServicePlan> {
  const found: (PlannedUpgrade | string | undefined)[] = [];
  for (const kind of serviceKinds) {
    const units = [false, true].flatMap((user) => readUnit(kind, user, context.env) ?? []);
    for (const unit of units) found.push(await planUnit(context, unit, flags));
    found.push(await adviseWithoutUnit(context, kind, units, flags));
  }
  return {
    steps: found.filter((each) => typeof each === 'object'),
    advice: found.filter((each) => typeof each === 'string').map(printable),
  };
}

function needsChange(running: SkepVersion, flags: UpgradeFlags): boolean {
  refuseDowngrade(running, flags);
  if (isTooOld(running.version)) throw tooOldRefusal('a service');
  return flags.back
    ? !isEarlier(running.version, version)
    : running.version !== version || running.build !== build;
}

/** Resolves with a step, or with advice. */
async function planUnit(context: Context, unit: InstalledUnit, flags: UpgradeFlags) {
  const { kind, path, text, user, url } = unit;
  const control = `${user ? 'systemctl --user' : 'sudo systemctl'}`;
  const restart = `${control} restart ${unitName(kind)}`;
  const running = await versionAt(url);
  if (running === undefined) {
    if (flags.back || withOwnCommand(text) === text) return undefined;
    return `The ${kind} of ${path} does not answer, so its version is unknown. Run \`${restart}\`, and upgrade again.`;
  }
  if (!needsChange(running, flags)) return undefined;
  const from = describeVersion(running);
  if (flags.back)
    return `The ${kind} still runs Skep ${from}. Put the path of the earlier Skep into ExecStart in ${path}, and run \`${control} daemon-reload && ${restart}\`.`;
  if (!hasRights(unit)) {
    const command = shellCommand([
      'sudo',
      ...ownCommand(),
      'upgrade',
      ...(flags.downgrade ? ['--downgrade'] : []),
    ]);
    return `The ${kind} still runs Skep ${from}, because a system unit needs root. Run \`${command}\`.`;
  }
  return {
    part: kind,
    from,
    to: describeVersion({ version, build }),
    version,
    notes: [`This restarts the service of ${path}, with the same options.`],
    endedStudies: [],
    perform: () => replace(context, unit),
  };
}

async function replace(context: Context, unit: InstalledUnit): Promise<void> {
  const { kind, path, text, url } = unit;
  const start = async (content: string) => {
    writeFileSync(path, content, { flush: true });
    systemctl(unit, 'daemon-reload');
    systemctl(unit, 'restart', unitName(kind));
  };
  try {
    await start(withOwnCommand(text));
  } catch (error) {
    if (withOwnCommand(text) === text)
      throw upgradeFailure(
        context,
        error,
        'This version has replaced the earlier one in its folder. To go back, install that one there again.',
      );
    const outcome = await start(text).then(
      async () =>
        `The earlier unit is back, and runs Skep ${printable((await versionAt(url))?.version ?? '?')}.`,
      (error) => `The earlier unit is back, but does not start either. ${messageOf(error)}`,
    );
    throw upgradeFailure(context, error, outcome);
  }
}

/** Skep does not know the init system or the terminal that has started `skep service run`. */
async function adviseWithoutUnit(
  { env }: Context,
  kind: ServiceKind,
  units: readonly InstalledUnit[],
  flags: UpgradeFlags,
): Promise<string | undefined> {
  const directory = serviceDirectory(kind, env);
  const line = serviceCommandLine(directory);
  const url = line && readDaemonRecord(directory)?.url;
  if (!line || !url || units.some((unit) => unit.url === url)) return undefined;
  const running = await versionAt(url);
  if (running === undefined || !needsChange(running, flags)) return undefined;
  const options = line.slice(line.lastIndexOf('service run'));
  const command = flags.back
    ? `\`skep ${options}\` with the earlier Skep`
    : `\`${shellCommand(ownCommand())} ${options}\``;
  return `The ${kind} still runs Skep ${describeVersion(running)}, without a unit. Stop it, and run ${command}.`;
}
