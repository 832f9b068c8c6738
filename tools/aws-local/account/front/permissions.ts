/**
 * Judges each call of a Lambda function or an instance against the policies that CloudFormation gave its role.
 * tools/aws-local/README.md lists the calls that this cannot judge.
 */
import type { IncomingMessage } from 'node:http';
import {
  GetInstanceProfileCommand,
  GetRolePolicyCommand,
  type IAMClient,
  ListAttachedRolePoliciesCommand,
  ListRolePoliciesCommand,
} from '@aws-sdk/client-iam';
import { isAllowed, type Request } from '../../../../infra/testing/policies.ts';
import { type ActionSources, Actions, type Call } from './actions.ts';
import type { Instances } from './instances.ts';

/** `../cloudformation/` gives each function a session token with this prefix and the name of its role. */
const ROLE_TOKEN = 'role:';

/** Puts the role and the expiry time into the session token of an answer to AssumeRole, so that later calls can be judged. */
export function withRoleSession(answer: string, request: string, lifeMs: number): string {
  const role = new URLSearchParams(request).get('RoleArn')!.split('/').at(-1)!;
  // The CDK's command assumes the roles of `cdk bootstrap`, and must remain an administrator.
  if (role.startsWith('cdk-')) return answer;
  const expiry = new Date(Date.now() + lifeMs).toISOString();
  return answer
    .replace(/(?<=<SessionToken>)[^<]+/, `${ROLE_TOKEN}${role}/${expiry}`)
    .replace(/(?<=<Expiration>)[^<]+/, expiry);
}

function hasExpired({ headers }: IncomingMessage): boolean {
  const [, expiry = ''] = String(headers['x-amz-security-token']).split('/');
  return Date.parse(expiry) < Date.now();
}

interface Role {
  /** The documents of the inline policies, by name. */
  readonly policies: Map<string, unknown>;
  /** The requests that these policies have allowed, as JSON. The simulator is too slow to ask it again. */
  readonly allowed: Set<string>;
}

export class Permissions {
  /** One sentence for each denied call. */
  readonly denials: string[] = [];
  /** The roles that have made an allowed call. */
  readonly callers = new Set<string>();
  readonly #iam: IAMClient;
  readonly #instances: Instances;
  readonly #actions: Actions;
  readonly #account: string;
  readonly #roles = new Map<string, Role>();
  readonly #rolesOfProfiles = new Map<string, string>();
  /** The roles that have a managed policy, which belong to the CDK's own functions. */
  readonly #unjudged = new Set<string>();

  constructor(
    { iam, ...sources }: { iam: IAMClient } & Omit<ActionSources, 'roleOfProfile'>,
    options: { region: string; account: string },
  ) {
    this.#iam = iam;
    this.#instances = sources.instances;
    this.#account = options.account;
    const roleOfProfile = async (profile: string) => this.#arnOf(await this.#roleOfProfile(profile));
    this.#actions = new Actions({ ...sources, roleOfProfile }, options);
  }

  /** Returns the reason if the call is denied. Calls of the user, who is an administrator, are always allowed. */
  async denialOf(incoming: IncomingMessage, call: Call): Promise<string | undefined> {
    const role = await this.#callerOf(incoming);
    if (role === undefined) {
      if (call.body.includes('Action=PutRolePolicy')) this.#roles.clear();
      return undefined;
    }
    const problem = hasExpired(incoming)
      ? 'has used expired credentials'
      : await this.#problemOf(role, call).catch(
          (error: Error) => `made a call that cannot be judged: ${error.message}`,
        );
    if (problem === undefined) {
      this.callers.add(role);
      return undefined;
    }
    const denial = `${role} ${problem}`;
    this.denials.push(denial);
    return denial;
  }

  async #callerOf({ headers, socket }: IncomingMessage): Promise<string | undefined> {
    const token = String(headers['x-amz-security-token']);
    if (token.startsWith(ROLE_TOKEN)) return token.slice(ROLE_TOKEN.length).split('/')[0];
    const profile = this.#instances.at(socket.remoteAddress ?? '')?.launch.instanceProfile;
    return profile && this.#roleOfProfile(profile);
  }

  async #problemOf(role: string, call: Call): Promise<string | undefined> {
    if (!this.#roles.has(role)) await this.#load(role);
    if (this.#unjudged.has(role)) return undefined;
    for (const request of await this.#actions.of(call)) {
      if (await this.#allows(role, request)) continue;
      // CloudFormation may have added a policy since the role's first call.
      await this.#load(role);
      if (await this.#allows(role, request)) continue;
      return `may not ${request.action} on ${request.resource ?? '*'} with ${JSON.stringify(request.context ?? {})}`;
    }
    return undefined;
  }

  async #allows(name: string, request: Request): Promise<boolean> {
    const role = this.#roles.get(name);
    if (role === undefined) return false;
    const key = JSON.stringify(request);
    if (role.allowed.has(key)) return true;
    const policies = [...role.policies].map(([name, policy]) => ({ name, policy }));
    if (!(await isAllowed(this.#arnOf(name), policies, request))) return false;
    role.allowed.add(key);
    return true;
  }

  /**
   * Reads the role's policies, and keeps those that it had before. MiniStack deletes a stack's policies without
   * waiting until its instances and functions have stopped, so their last calls would be denied by chance.
   */
  async #load(RoleName: string): Promise<void> {
    const policies = new Map(this.#roles.get(RoleName)?.policies);
    const { AttachedPolicies = [] } = await this.#iam.send(new ListAttachedRolePoliciesCommand({ RoleName }));
    if (AttachedPolicies.length > 0) this.#unjudged.add(RoleName);
    const { PolicyNames = [] } = await this.#iam.send(new ListRolePoliciesCommand({ RoleName }));
    for (const PolicyName of PolicyNames) {
      const { PolicyDocument } = await this.#iam.send(new GetRolePolicyCommand({ RoleName, PolicyName }));
      const policy = JSON.parse(decodeURIComponent(PolicyDocument!), (key, value) =>
        key === 'Resource' ? [value].flat().map((each) => this.#withSecretArn(each)) : value,
      );
      policies.set(PolicyName, policy);
    }
    this.#roles.set(RoleName, { policies, allowed: new Set() });
  }

  /** A secret's `Ref` is its ARN on AWS, but its name in MiniStack. */
  #withSecretArn(resource: string): string {
    return resource === '*' ? resource : this.#actions.secretArn(resource);
  }

  async #roleOfProfile(InstanceProfileName: string): Promise<string> {
    const known = this.#rolesOfProfiles.get(InstanceProfileName);
    if (known !== undefined) return known;
    const { InstanceProfile } = await this.#iam.send(new GetInstanceProfileCommand({ InstanceProfileName }));
    const role = InstanceProfile!.Roles![0]!.RoleName!;
    this.#rolesOfProfiles.set(InstanceProfileName, role);
    return role;
  }

  #arnOf(role: string): string {
    return `arn:aws:iam::${this.#account}:role/${role}`;
  }
}
