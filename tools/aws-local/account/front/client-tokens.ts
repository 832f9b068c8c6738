/**
 * Makes RunInstances idempotent by ClientToken. MiniStack creates a new instance on every call.
 * https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-idempotency.html
 */
import { createHash } from 'node:crypto';
import { Ec2Error } from './query-protocol.ts';

interface Used {
  readonly digest: string;
  readonly instanceId: string;
}

export class ClientTokens {
  readonly #used = new Map<string, Used>();

  /** Returns the token's instance id, if any. Throws if the request differs or the instance is terminated. */
  find(token: string, request: unknown, isTerminated: (instanceId: string) => boolean): string | undefined {
    const used = this.#used.get(token);
    if (used === undefined) return undefined;
    if (used.digest !== digestOf(request)) {
      throw new Ec2Error(
        'IdempotentParameterMismatch',
        `Arguments on this idempotent request are inconsistent with arguments used in previous request(s).`,
      );
    }
    if (isTerminated(used.instanceId)) {
      throw new Ec2Error(
        'IdempotentInstanceTerminated',
        `The instance ${used.instanceId} that this client token launched is terminated.`,
      );
    }
    return used.instanceId;
  }

  keep(token: string, request: unknown, instanceId: string): void {
    this.#used.set(token, { digest: digestOf(request), instanceId });
  }
}

/** Parsed requests have a fixed field order, so their JSON is stable. */
function digestOf(request: unknown): string {
  return createHash('sha256').update(JSON.stringify(request)).digest('hex');
}
