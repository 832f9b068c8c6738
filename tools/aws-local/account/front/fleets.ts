/**
 * EC2 Fleets of type `instant`, with one instance each. MiniStack would not start a guest for them.
 * https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instant-fleet.html
 */
import { randomUUID } from 'node:crypto';
import type { Instances } from './instances.ts';
import { type Answer, Ec2Error } from './query-protocol.ts';
import type { CreateFleet } from './requests.ts';

type Content = { readonly [name: string]: Answer };

export class Fleets {
  readonly #instances: Instances;
  readonly #byToken = new Map<string, { request: string; result: Promise<Content> }>();

  constructor({ instances }: { instances: Instances }) {
    this.#instances = instances;
  }

  /** A token always gets its first result again, even if that was a failure. */
  create(request: CreateFleet): Promise<Content> {
    const text = JSON.stringify(request);
    const fleet = this.#byToken.get(request.ClientToken) ?? { request: text, result: this.#launch(request) };
    if (fleet.request !== text)
      throw new Ec2Error('IdempotentParameterMismatch', 'The client token was used with other parameters.');
    this.#byToken.set(request.ClientToken, fleet);
    return fleet.result;
  }

  /** Tries the overrides by priority. Failed launches are part of a successful response, which has no address. */
  async #launch({ LaunchTemplateConfigs: [config], TagSpecification }: CreateFleet): Promise<Content> {
    const { LaunchTemplateSpecificationUserData: UserData, ...LaunchTemplate } =
      config.LaunchTemplateSpecification;
    const fleetId = `fleet-${randomUUID()}`;
    const errorSet: Content[] = [];
    for (const { SubnetId, InstanceType } of config.Overrides.toSorted(
      (one, other) => one.Priority - other.Priority,
    )) {
      try {
        const { instanceId } = await this.#instances.run({
          MinCount: '1',
          MaxCount: '1',
          LaunchTemplate,
          UserData,
          SubnetId,
          InstanceType,
          TagSpecification,
        });
        return { fleetId, errorSet, fleetInstanceSet: [{ instanceIds: [instanceId] }] };
      } catch (error) {
        if (!(error instanceof Ec2Error)) throw error;
        errorSet.push({ errorCode: error.code, errorMessage: error.message });
      }
    }
    return { fleetId, errorSet, fleetInstanceSet: [] };
  }
}
