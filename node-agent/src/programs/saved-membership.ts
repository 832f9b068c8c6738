/**
 * Keeps the record of a node's group on its disk, and gives the program the variables that follow from it. Once the disk records that
 * the group is founded, `SKEP_FOUNDING` stays 0, even if the control API sends another value.
 */
import type { RunProgram } from '@skep/contract';
import { MembershipRecord } from '@skep/contract/cluster/membership';
import { jsonOf, messageOf } from '@skep/contract/unknown-values';
import { HostError } from '@skep/host';
import type { MachineContext } from '../ports/service.ts';
import type { ListedProgram } from './node-lists.ts';

const MAX_BYTES = 16_384;
const founded: MembershipRecord = { version: 0 };

export class SavedMembership {
  /** Undefined until the disk has been read. Its `record` is missing while the disk is empty. */
  status: { readonly record?: MembershipRecord } | undefined;
  readonly #context: MachineContext;
  readonly #warn: (message: string) => void;
  readonly #read: Promise<void>;
  #written: string | undefined;

  /** `dataFolder` is `SKEP_DATA`. */
  constructor(context: MachineContext, dataFolder: string, warn: (message: string) => void) {
    this.#context = context;
    this.#warn = warn;
    this.#read = this.#find(dataFolder).then((record) => {
      this.status = record ? { record } : {};
      if (context.config.diskDirectory !== undefined) context.reportNow();
    });
  }

  /** Data without a record counts as founded, and so does all that the agent cannot read. */
  async #find(dataFolder: string): Promise<MembershipRecord | undefined> {
    const { host, config } = this.#context;
    const { files } = host;
    if (config.diskDirectory === undefined) return undefined;
    const isMissing = (error: unknown) => error instanceof HostError && error.code === 'not-found';
    const unlessMissing = (error: unknown) => (isMissing(error) ? undefined : Promise.reject(error));
    try {
      const bytes = await files
        .read(`${config.diskDirectory}/membership.json`, MAX_BYTES)
        .catch(unlessMissing);
      if (bytes !== undefined) return MembershipRecord.parse(jsonOf(new TextDecoder().decode(bytes)));
      const hasHadProgram = (await files.stat(`${config.diskDirectory}/generation`)) !== undefined;
      const hasData = await files.list(dataFolder).then(
        ({ length }) => length > 0,
        (error) => !isMissing(error),
      );
      return hasHadProgram || hasData ? founded : undefined;
    } catch {
      this.#warn(
        `The agent cannot read ${config.diskDirectory}/membership.json, so this node counts as a member of a founded group.`,
      );
      return founded;
    }
  }

  /** Call this with each command, before anything else writes to the disk. A disk that fails cannot hold the program up. */
  async follow({ membership = founded }: RunProgram): Promise<void> {
    const { host, config } = this.#context;
    await this.#read;
    const before = this.status!.record;
    // The control API may have an older copy of its store. It takes the later record from the next report.
    if (before?.members && membership.members && before.version > membership.version) return;
    const { isFounding, ...rest } = membership;
    const record = isFounding && (before === undefined || before.isFounding) ? membership : rest;
    const text = `${JSON.stringify(record)}\n`;
    if (text === this.#written) return;
    this.#written = text;
    if (config.diskDirectory !== undefined)
      await host.files
        .writeAtomic(`${config.diskDirectory}/membership.json`, new TextEncoder().encode(text))
        .catch((error) => this.#warn(`The disk cannot record the members of its group: ${messageOf(error)}`));
    this.status = { record };
    if (record.step) this.#context.reportNow();
  }

  variables({ group, nodes }: ListedProgram): Record<string, string> {
    const { isFounding, members = nodes.flatMap((node) => (node.group === group ? node.name : [])) } =
      this.status?.record ?? {};
    return { SKEP_MEMBERS: members.join(' '), SKEP_FOUNDING: isFounding ? '1' : '0' };
  }
}
