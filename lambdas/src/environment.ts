/**
 * Schemas for the environment variables of each function. Handlers read them on a request, never at import.
 * Lists and maps are JSON. The SDK reads its own variables for regions and endpoints.
 */
import { DiskPolicy, FleetSettings, NodeSubnet, Revision } from '@skep/contract';
import * as z from 'zod';

const text = z.string({ error: 'must be set' }).min(1, 'must be set');
const json = <T extends z.ZodType>(schema: T) =>
  text
    .transform((value, context) => {
      try {
        return JSON.parse(value) as unknown;
      } catch {
        context.addIssue({ code: 'custom', message: 'is not valid JSON' });
        return z.NEVER;
      }
    })
    .pipe(schema);

/** The deployment's name. A function may change only resources that are tagged with it. */
const deployment = { SKEP_CLUSTER: text };
const table = { SKEP_TABLE: text };
/** When the deployment expires. If unset, it never does. */
const expiry = { SKEP_EXPIRES_AT: z.iso.datetime({ offset: true }).optional() };
/** Id of the deployment's stack. */
const stack = { SKEP_STACK: text.optional() };

export const DeployEnvironment = z.object({
  ...deployment,
  ...table,
  ...expiry,
  ...stack,
  /** It names the security group, but no network interface. */
  SKEP_LAUNCH_TEMPLATE: json(z.object({ id: text, version: text, securityGroupId: text.optional() })),
  SKEP_SUBNETS: json(z.array(NodeSubnet).min(1)),
  SKEP_FLEET: json(FleetSettings),
  /** See `LaunchOptions.baseRevision`. */
  SKEP_BASE_REVISION: json(Revision),
  /** The log group that receives the machines' logs. */
  SKEP_LOG_GROUP: text,
  AWS_REGION: text,
});
export const TeardownEnvironment = z.object({
  ...deployment,
  ...table,
  SKEP_DISK_POLICY: DiskPolicy.default('Retain'),
});
export const RunTestsEnvironment = z.object({ ...table });
/** These variables have the same values as in the control API's environment. */
export const WatchdogEnvironment = z.object({
  ...deployment,
  ...table,
  ...expiry,
  SKEP_ADMIN_SECRET: text,
  SKEP_IDENTITY_SECRET: text,
  SKEP_DEPLOY_FUNCTION: text,
  SKEP_TEARDOWN_FUNCTION: text,
  SKEP_EVENTS_QUEUE: text,
  SKEP_SUBNETS: json(z.array(NodeSubnet).min(1)),
  /** URL at which machines reach the control API. */
  SKEP_PUBLIC_URL: z.url({ error: 'must be set to a URL' }),
});
/** Without SKEP_CLUSTER, the `reap` function covers all deployments in the region. */
export const ReapEnvironment = z.object({ SKEP_CLUSTER: text.optional(), ...expiry });
export const BuildEnvironment = z.object({
  /** Name of the CodeBuild project. */
  SKEP_PROJECT: text,
  /** The hash of the stack's source. */
  SKEP_SOURCE_HASH: text,
  /** URI of the ECR repository: `registry/name`. */
  SKEP_REPOSITORY: text.regex(/^[^/]+\/.+$/, 'must be a repository URI (registry/name)'),
});
export const GroupBuildEnvironment = z.object({
  /** The project and the repository for the images of groups, and the nodes' architecture. */
  SKEP_GROUP_BUILDS: json(z.object({ project: text, repository: text, architecture: text })),
});

/** Throws an Error that names every variable that is missing or wrong. */
export function readEnvironment<T extends z.ZodType>(
  schema: T,
  environment: Readonly<Record<string, string | undefined>>,
): z.infer<T> {
  const read = schema.safeParse(environment);
  if (read.success) return read.data;
  const wrong = read.error.issues.map(({ path, message }) => `${path.join('.')}: ${message}`);
  throw new Error(`invalid function environment: ${wrong.join('; ')}`);
}
