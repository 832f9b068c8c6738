/** Compares an update with the deployed settings. The CDK cannot do that, because it does not know the old values. */
import {
  CONSTRUCT_OUTPUT,
  type DeclaredCluster,
  DescribeAnswer,
  deployOutputDescription,
  FIRST_STACK_VERSION,
  planStackUpdate,
  versionRefusal,
} from '@skep/contract';
import type * as z from 'zod';
import {
  isRollback,
  type PropertiesOf,
  type Resource,
  type ResourceRequest,
  readProperties,
  whenPermitted,
} from '../request.ts';
import { checkUpgrade } from './upgrade-check.ts';

type Settings = PropertiesOf<'update-check'>;

export const updateCheck: Resource<'update-check'> = {
  async apply(request, settings) {
    // A rollback undoes the update, so it would look like a downgrade, or like a forgotten option.
    if (await isRollback(request)) return;
    await (request.event.RequestType === 'Create' ? checkNewConstruct : checkChanges)(request, settings);
  },
};

/** To CloudFormation, a construct with a new id is a new one. It would delete the old one with its table and its nodes. */
async function checkNewConstruct(request: ResourceRequest, { Constructs, Fixed }: Settings): Promise<void> {
  const outputs = await whenPermitted(request, () => request.parts.outputs(request.event.StackId));
  for (const [description, deployment] of outputs) {
    if (!description.startsWith(CONSTRUCT_OUTPUT)) continue;
    const path = description.slice(CONSTRUCT_OUTPUT.length);
    if (Constructs.includes(path) && deployment !== Fixed.deploymentName) continue;
    throw new Error(
      `This update would replace the construct ${path}, and delete its clusters. Give the construct its old id and place again. ` +
        'To delete it on purpose, remove it in one deployment, and add the new one in the next.',
    );
  }
}

async function checkChanges(request: ResourceRequest, after: Settings): Promise<void> {
  const before = readProperties(request.event, request.event.OldResourceProperties) as Settings;
  const refusal = await versionRefusal({
    deployed: before.Version ?? FIRST_STACK_VERSION,
    spec: after.Declared && JSON.parse(after.Declared.Spec),
    downgradeFrom: after.DowngradeFrom,
    hasOptions: after.Given !== undefined,
    ask: (payload, answer) => askDeployed(request, after, payload, answer),
  });
  if (refusal !== undefined) throw new Error(refusal);
  checkUpdate(before, after);
  await checkUpgrade(request, before, after);
  if (before.Declared === undefined || after.Declared === undefined || before.Cluster !== after.Cluster)
    return;
  const running = await askDeployed(
    request,
    after,
    { action: 'describe', cluster: after.Cluster },
    DescribeAnswer,
  );
  if (running !== undefined) checkPlan(running, before.Declared, after.Declared);
}

/**
 * Calls the `deploy` function of the last deployment. Resolves with undefined if that fails, because this update may be the
 * function's repair. The control API checks the store and the plan again in any case.
 */
async function askDeployed<Answer extends z.ZodType>(
  { parts, functions, event }: ResourceRequest,
  { Fixed }: Settings,
  payload: object,
  answer: Answer,
): Promise<z.infer<Answer> | undefined> {
  try {
    // The function waits for this resource, so a property with its name would be a dependency cycle.
    const name = (await parts.outputs(event.StackId)).get(deployOutputDescription(Fixed.deploymentName!));
    return name ? await functions.call(name, payload, answer) : undefined;
  } catch {
    return undefined;
  }
}

/** Throws if the update would lose a cluster or an option that the user has not named, or change a fixed setting. */
function checkUpdate(before: Settings, after: Settings): void {
  const old = before.Cluster;
  if (old !== undefined && old !== after.Cluster && old !== after.Replace) {
    const declared = after.Cluster === undefined ? 'no cluster' : `the cluster ${after.Cluster}`;
    // Only Skep's own app has options. In a user's app, they would do nothing.
    const [keep, replace] = after.Given
      ? ['repeat the options of the last deployment, such as -c spec', `add -c replace=${old}`]
      : ['declare it again', `give the construct the property replace: '${old}'`];
    throw new Error(
      `The stack declares the cluster ${old}, but this update declares ${declared}. To keep ${old}, ${keep}. To delete ${old}, ${replace}. Its disks then follow the removal policy of the last deployment.`,
    );
  }
  for (const [name, value] of Object.entries(after.Fixed)) {
    const deployed = before.Fixed[name] ?? value;
    if (deployed === value) continue;
    throw new Error(
      `A deployed stack cannot change ${name} from ${deployed} to ${value}. Keep the old value, or destroy the stack first.`,
    );
  }
  const missing = (before.Given ?? []).filter((name) => !after.Given?.includes(name));
  const forgotten = missing.filter((name) => !after.Unset?.includes(name));
  if (forgotten.length === 0) return;
  throw new Error(
    `This update leaves out ${forgotten.join(', ')}, which the last deployment has set. Repeat the options of that ` +
      `deployment. To use the defaults instead, add --set unset=${missing.join(',')}. With cdk, write -c in place of --set.`,
  );
}

/** Throws if the running cluster cannot become the declared one, or not in time. */
function checkPlan(
  { cluster, baseRevision }: z.infer<typeof DescribeAnswer>,
  before: DeclaredCluster,
  after: DeclaredCluster,
): void {
  if (cluster === undefined) return;
  // The properties have only the hash of the image's sources, but the nodes have its digest.
  const keepsImage = before.BaseRevision.image === after.BaseRevision.image;
  const { image } = keepsImage ? baseRevision : after.BaseRevision;
  const plan = planStackUpdate(cluster, after, { ...after.BaseRevision, image });
  if ('refusal' in plan) throw new Error(plan.refusal);
}
