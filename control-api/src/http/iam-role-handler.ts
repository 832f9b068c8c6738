/** The handler that gives a node the credentials of its group's IAM role. The control API keeps no copy of them. */
import { formatMachineId } from '@skep/contract';
import { messageOf } from '@skep/contract/unknown-values';
import { Allowance } from '../agents/allowance.ts';
import type { ClusterRecord } from '../clusters/cluster-record.ts';
import { templateOf } from '../decisions/state/groups.ts';
import { ProblemError } from '../decisions/state/problem-error.ts';
import type { HandlerComponents, Handlers } from './handler-types.ts';

/** The whole AWS account shares one quota of STS, which a single node must not use up. */
const requestLimit = { perSecond: 1, burst: 10 };

export function createIamRoleHandler(
  { host, launcher }: HandlerComponents,
  find: (name: string) => ClusterRecord,
): Pick<Handlers, 'getRoleCredentials'> {
  const allowance = new Allowance(host.clock, requestLimit);
  return {
    async getRoleCredentials({ params, machine }) {
      const record = find(params.cluster);
      const slot = record.slots.get(machine!.slot);
      const id = formatMachineId(machine!);
      if (slot?.generation !== machine!.generation || machine!.state === 'dead')
        throw new ProblemError({ code: 'generation-over', detail: `${id} has been replaced` });
      const unavailable = (reason: string) =>
        new ProblemError({
          code: 'iam-role-unavailable',
          detail: `${slot.slot} cannot get AWS credentials. ${reason}`,
        });
      const { iamRole } = templateOf(record, slot).program;
      if (iamRole === undefined) throw unavailable('Its group has no IAM role.');
      if (allowance.left(record, machine!) < 1)
        throw new ProblemError({
          code: 'too-many-requests',
          detail: `${id} asks for credentials too often. Wait a second.`,
        });
      allowance.spend(record, machine!, 1);
      return launcher.assumeRole!(iamRole.arn, id).catch((error) => {
        throw unavailable(messageOf(error));
      });
    },
  };
}
