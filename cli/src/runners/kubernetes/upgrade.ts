/**
 * Replaces the control API's pod. The pods of nodes belong to the release's secret, which every revision keeps, and their agents
 * wait for the control API however long it takes.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '@skep/contract/unknown-values';
import { isDefaultImage, type KubernetesTarget } from '../../api/runner-choice.ts';
import { describeVersion, versionAt } from '../../api/versions.ts';
import type { Context } from '../../basics/context.ts';
import { exitCodes } from '../../basics/exit-codes.ts';
import { CliError, notFoundError, usageError } from '../../basics/failure.ts';
import { stateDirectory } from '../../basics/state-directory.ts';
import { printable } from '../../basics/terminal/format.ts';
import {
  type Installation,
  type InstallationChange,
  type UpgradeFlags,
  type UpgradeStep,
  upgradeFailure,
} from '../interface/upgrade.ts';
import { architectureOf, supplyOwnImage } from './images.ts';
import { awaitControlApi, CONTROL_API_SELECTOR, conditionOf, list } from './pod-status.ts';
import { valuesOf } from './release.ts';
import { addRevision, listRevisions, type Release, type Revision } from './revisions.ts';
import { commandIn, describeTarget } from './target.ts';
import { openTunnel } from './tunnel.ts';

/** Resolves with undefined if the namespace has no control API. */
export async function findRelease(
  context: Context,
  target: KubernetesTarget,
): Promise<Installation | undefined> {
  const revisions = await listRevisions(target, context.interrupts.signal);
  const deployed = revisions.findLast(({ info }) => info.status === 'deployed');
  if (deployed === undefined) return undefined;
  // A pending revision is an upgrade that was killed.
  const current = revisions.findLast(({ info }) => info.status !== 'failed')!;
  const previous = revisions.find(({ version }) => version === current.config.previousRevision);
  return new InstalledRelease(context, target, { deployed, current, previous });
}

interface History {
  readonly deployed: Revision;
  readonly current: Revision;
  /** The revision that worked before the upgrade to `current`. */
  readonly previous: Revision | undefined;
}

const versionOf = ({ chart }: Revision): string => chart.metadata.appVersion;
const imageOf = (revision: Revision): string => revision.config.image || `skep:${versionOf(revision)}`;

class InstalledRelease implements Installation {
  readonly version: string;
  readonly #context: Context;
  readonly #target: KubernetesTarget;
  readonly #history: History;

  constructor(context: Context, target: KubernetesTarget, history: History) {
    this.version = versionOf(history.deployed);
    this.#context = context;
    this.#target = target;
    this.#history = history;
  }

  async connect() {
    const { signal } = this.#context.interrupts;
    const pods = await list(this.#target, ['pods', CONTROL_API_SELECTOR], signal);
    const isReady = pods.some((pod) => !pod.metadata.deletionTimestamp && conditionOf(pod, 'Ready', 'True'));
    return isReady ? this.#openTunnel(signal) : undefined;
  }

  planUpgrade({ running, wanted }: InstallationChange, flags: UpgradeFlags): UpgradeStep | undefined {
    const { deployed, current, previous } = this.#history;
    const skep = running ?? { version: versionOf(current) };
    const works = running !== undefined && current === deployed;
    const fallback = works ? current : previous;
    const common = {
      part: 'control API',
      from: `${describeVersion(skep)}, image ${printable(imageOf(current))}`,
      notes: [`It runs in ${describeTarget(this.#target)}.`],
    };
    if (flags.back === true) {
      if (previous === undefined)
        throw notFoundError(
          'Skep knows no earlier version of this control API. Install that version in another folder, and run ' +
            `\`${this.#command('--back FOLDER --image IMAGE')}\`.`,
        );
      const image = flags.image ?? imageOf(previous);
      const release = { ...previous, config: { ...previous.config, image } };
      const version = versionOf(previous);
      const to = printable(`${version}, image ${image}`);
      return { ...common, to, version, perform: () => this.#replace(release, undefined, fallback) };
    }

    const { version } = wanted;
    const isSameVersion = skep.version === version;
    const given = valuesOf(flags).image as string | undefined;
    const registry = given === undefined && (!isSameVersion || skep.build !== wanted.build) && flags.registry;
    if (registry && flags.back) throw usageError('--registry builds only this version. Use --image instead.');
    const image = given ?? (registry ? `${registry}/skep` : this.#imageFor(version, isSameVersion));
    if (works && isSameVersion && versionOf(current) === version && image === imageOf(current))
      return undefined;
    const perform = async () => {
      const config = {
        ...current.config,
        image: registry ? await this.#supplyImage(registry) : image,
        // An earlier chart may not know this value.
        previousRevision: flags.back ? undefined : fallback?.version,
      };
      await this.#replace({ chart: join(wanted.folder, 'charts/skep'), config }, version, fallback);
    };
    return { ...common, to: printable(`${version}, image ${image}`), version, perform };
  }

  /** Skep cannot guess the name of an image that the user has chosen. */
  #imageFor(version: string, isSameVersion: boolean): string {
    const { current } = this.#history;
    const image = imageOf(current);
    if (isDefaultImage(image)) return `skep:${version}`;
    if (isSameVersion || (current !== this.#history.deployed && versionOf(current) === version)) return image;
    throw usageError(
      `The control API has the image ${printable(image)}. Nothing was changed. Name the image of Skep ${version}, as in ` +
        `\`${this.#command('--image IMAGE')}\`, or let Skep build it with --registry.`,
    );
  }

  async #supplyImage(registry: string): Promise<string> {
    const { config } = this.#history.current;
    const architecture = await architectureOf(this.#target, config, this.#context.interrupts.signal);
    return supplyOwnImage(this.#context, registry, architecture);
  }

  async #replace(
    release: Release,
    version: string | undefined,
    fallback: Revision | undefined,
  ): Promise<void> {
    const { signal, hurry } = this.#context.interrupts;
    signal.throwIfAborted();
    try {
      const found = await this.#start(release, signal);
      if (version === undefined || found === version) return;
      const message = `The image ${release.config.image} has Skep ${found}, not ${version}. Name another one with --image.`;
      throw new CliError('wrong-image', exitCodes.failed, printable(message));
    } catch (error) {
      if (fallback === undefined) throw error;
      const outcome = await this.#start(fallback, hurry).then(
        (found) => `The control API runs Skep ${printable(found)} again.`,
        (error) => `The earlier version does not start either. ${messageOf(error)}`,
      );
      throw upgradeFailure(this.#context, error, outcome);
    }
  }

  /** Resolves with the version that answers. */
  async #start(release: Release, signal: AbortSignal): Promise<string> {
    const { host, output, interrupts } = this.#context;
    // Helm must have ended before the way back begins, so the first Ctrl-C does not abort it.
    await addRevision(this.#target, release, interrupts.hurry);
    const note = (text: string) => output.note(text);
    await awaitControlApi(this.#target, host.clock, signal, note, release.config.scheduleTimeoutSeconds);
    const answer = await versionAt((await this.#openTunnel(signal)).url);
    if (answer !== undefined) return answer.version;
    throw new CliError('control-api', exitCodes.failed, 'The control API has started, but does not answer.');
  }

  #openTunnel(signal: AbortSignal) {
    const directory = stateDirectory(this.#context.env);
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    const options = { url: undefined, logFile: join(directory, 'port-forward.log'), exitWithParent: true };
    return openTunnel(this.#target, options, this.#context.host.clock, signal);
  }

  #command(options: string): string {
    return commandIn(this.#target, `skep upgrade ${options} --runner kubernetes`);
  }
}
