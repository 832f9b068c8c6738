/** Refuses an update in which a new version of Skep, and not the user, would cost machines or data. */
import { type PropertiesOf, type ResourceRequest, whenPermitted } from '../request.ts';

type Settings = PropertiesOf<'update-check'>;

/** Throws with all steps at once, so that a user learns of the last one before the first stops the nodes. */
export async function checkUpgrade(
  request: ResourceRequest,
  before: Settings,
  after: Settings,
): Promise<void> {
  const steps = [
    ...(await changedDefaults(request, before, after)),
    ...(await migration(request, before, after)),
  ];
  if (steps.length > 0) throw new Error(steps.join(' '));
}

async function changedDefaults(
  request: ResourceRequest,
  before: Settings,
  after: Settings,
): Promise<string[]> {
  // A property that the last deployment has set was removed by the user. The releases 0.1.0 did not record that.
  const changed = Object.entries(after.Defaults ?? {}).filter(
    ([name, { Value }]) => before.Defaults === undefined || (before.Defaults[name]?.Value ?? Value) !== Value,
  );
  if (changed.length === 0) return [];
  const outputs = await whenPermitted(request, () => request.parts.outputsByKey(request.event.StackId));
  const keepsArchitecture = outputs.get(after.Architecture!.Output) === after.Architecture!.Value;
  return changed.flatMap(([name, { Output, Value }]) => {
    const deployed = outputs.get(Output) ?? Value;
    // The default type follows the architecture.
    if (deployed === Value || (name === 'nodeInstanceType' && !keepsArchitecture)) return [];
    const [old, wanted] = [deployed, Value].map((value) => (value === 'amd64' ? 'x86_64' : value));
    const how = after.Given
      ? `add --set ${name === 'nodeInstanceType' ? 'instanceTypes' : name}=${old} (with cdk, write -c in place of --set)`
      : `set the construct's property ${name} to ${old}`;
    return `The stack has the ${name} ${old}, but the default of this version of Skep is ${wanted}. To keep it, ${how}.`;
  });
}

/**
 * Today's functions have no access to the machines and the disks of format 1. They would stay behind, and
 * cost money.
 */
async function migration(request: ResourceRequest, before: Settings, after: Settings): Promise<string[]> {
  // Only the step from 0.1.0 to a later version can meet them.
  if (before.Defaults !== undefined || after.Defaults === undefined) return [];
  const { instances, volumes } = await whenPermitted(request, () =>
    request.parts.oldResources(after.Fixed.deploymentName!),
  );
  if (instances.length + volumes.length === 0) return [];
  const [, , , region, , path = ''] = request.event.StackId.split(':');
  return [
    `The nodes of this stack have the format 1 of an earlier Skep. Run \`skep aws migrate --stack ${path.split('/')[1]} --region ${region}\`, ` +
      'which stops them and keeps their disks. Then deploy again.',
  ];
}
