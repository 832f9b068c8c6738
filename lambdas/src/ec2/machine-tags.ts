/** Converts between a machine's identity and its instance tags. The tags are set at launch. */
import type { Tag } from '@aws-sdk/client-ec2';
import { knownVersion, MachineToken, tagKeys } from '@skep/contract';
import type { RunParameters } from './instances.ts';

export function tagsOf(
  deployment: string,
  { machine, group, frozen }: Pick<RunParameters, 'machine' | 'group' | 'frozen'>,
): Tag[] {
  const { clusterUid, slot, generation, attempt, token } = machine;
  const values: Readonly<Record<string, string | undefined>> = {
    Name: `${deployment} ${slot}@${generation}`,
    [tagKeys.deployment]: deployment,
    [tagKeys.uid]: clusterUid,
    [tagKeys.slot]: slot,
    [tagKeys.group]: group,
    [tagKeys.generation]: String(generation),
    [tagKeys.attempt]: String(attempt),
    [tagKeys.token]: token,
    [tagKeys.stack]: frozen.stack,
    [tagKeys.expiresAt]: frozen.expiresAt,
  };
  return Object.entries(values).flatMap(([Key, Value]) => (Value === undefined ? [] : [{ Key, Value }]));
}

/** Returns undefined if the tags do not identify a machine. Throws `UnreadableData`. */
export function machineOf(tags: readonly Tag[]): MachineToken | undefined {
  const tag = (key: string) => tags.find(({ Key }) => Key === key)?.Value;
  knownVersion(tag(tagKeys.format), 1, `The instance ${tag('Name')}`);
  const read = MachineToken.safeParse({
    clusterUid: tag(tagKeys.uid),
    slot: tag(tagKeys.slot),
    generation: Number(tag(tagKeys.generation)),
    attempt: Number(tag(tagKeys.attempt)),
    token: tag(tagKeys.token),
  });
  return read.data;
}
