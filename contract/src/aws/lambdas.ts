/**
 * Requests and responses of the Lambda functions, and the orders that they queue for the control API.
 *
 * A deployment is the result of one `cdk deploy`: a control API, its table and its functions. All its
 * resources have the deployment's name in the tag `skep:deployment`. Functions may only change resources with
 * that tag.
 *
 * One EC2 call creates and tags a machine's instance, volume and network interface together. An interface
 * created in advance would get no public address, which machines need in a network without NAT.
 */

import * as z from 'zod';
import { AgentConfig } from '../cluster/agent.ts';
import { BuildId, BuildView, LogCursor } from '../cluster/builds.ts';
import { MachinePlacement, NodeState, Placement } from '../cluster/cluster.ts';
import { Disk, DiskOrder, Volume } from '../cluster/disks.ts';
import { PlacementNames } from '../cluster/group-spec.ts';
import { type GroupsSpec, groupsWithDisks } from '../cluster/groups.ts';
import { IamRole } from '../cluster/iam-role.ts';
import { ClusterName, ClusterUid, Generation, SlotName } from '../cluster/identity.ts';
import { Declaration, RunningCluster } from '../cluster/plan.ts';
import { UpdateView } from '../cluster/redeployment.ts';
import { DiskAssignment, DiskPreparation, RestoreSource, SourceId } from '../cluster/restore.ts';
import { Revision } from '../cluster/revision.ts';
import { Script } from '../cluster/script.ts';
import { SelfTestId, SelfTestResult } from '../cluster/self-test.ts';
import { NewUpdate } from '../cluster/update.ts';
import { FleetSettings, usesSpot } from './subnet.ts';

/** Explains EC2's error `PendingVerification`, which an account can get for its first launches in a region. */
export const BEING_VERIFIED =
  'AWS is verifying your account for this region, which usually takes a few minutes. Skep keeps trying.';

/** Explains why a deployment with these groups on Spot refuses a lasting cluster. */
export function spotRefusal(spotGroups: readonly string[], spec: GroupsSpec): string | undefined {
  const group = groupsWithDisks(spec).find(({ name }) => usesSpot(spotGroups, 'program', name));
  return (
    group &&
    `groups.${group.name}: A node with a disk cannot run on Spot, because it keeps its zone and its address. Set \`disk: none\` in the group, or name only other groups for Spot.`
  );
}

/** Tag keys used to find resources. The value of `expiresAt` is an ISO 8601 time. */
export const tagKeys = {
  /** The version of the meaning of these tags. The current version has no such tag. */
  format: 'skep:format',
  /** The deployment's name. IAM policies use this tag as a condition. */
  deployment: 'skep:deployment',
  /** The name of a disk's cluster. Unlike the uid, it is the same after a destroy and a new deployment. */
  cluster: 'skep:cluster',
  uid: 'skep:uid',
  slot: 'skep:slot',
  group: 'skep:group',
  /** Counts the Elastic IPs of a group, from 1. */
  number: 'skep:number',
  generation: 'skep:generation',
  attempt: 'skep:attempt',
  /** The machine's token, also used as the ClientToken of its launch. */
  token: 'skep:token',
  /** Marks the volume of a slot. The value is the ClientToken of its creation, or its own id once a restore has assigned it. */
  disk: 'skep:disk',
  /** `false` until a machine has joined with the disk. Only then may an instance format it. */
  used: 'skep:used',
  /** `current`, or the `assignment` of a `Disk`. A volume without this tag is current too. */
  assignment: 'skep:assignment',
  /** The deployment's name on a current disk, and on nothing else. A backup plan selects by this tag. */
  backup: 'skep:backup',
  /** Marks the disk of a rehearsal, with the uid of its cluster. The mark is void once a restore has given the disk to another cluster. */
  endsWithRun: 'skep:ends-with-run',
  /** The first IP address of a disk's node. */
  address: 'skep:address',
  /** Id of the CloudFormation stack that has created the resource. */
  stack: 'skep:stack',
  expiresAt: 'skep:expires-at',
} as const;

/** Identifies one launch attempt of a machine. `token` is its idempotency token. */
export const MachineToken = z
  .strictObject({
    clusterUid: ClusterUid,
    slot: SlotName,
    generation: Generation,
    attempt: z.int().min(1),
    token: z.string().regex(/^[0-9a-f]{64}$/),
  })
  .meta({ id: 'MachineToken' });
export type MachineToken = z.infer<typeof MachineToken>;

/** The parts of a stack that a machine of its cluster needs. The `deploy` function finds them by their tags. */
export const NetworkOrder = z.strictObject({
  hasSecurityGroup: z.boolean(),
  /** The number of the group's Elastic IP that the machine gets. */
  elasticIp: z.int().min(1).optional(),
});
export type NetworkOrder = z.infer<typeof NetworkOrder>;

/**
 * A request to launch one machine. It omits the directories, which the machine chooses itself. The request is
 * therefore identical whichever process sends it.
 */
export const MachineOrder = z.strictObject({
  machine: MachineToken,
  /** With a `listen.host`, RunInstances launches the machine there. Without one, EC2 Fleet places it. */
  config: AgentConfig.omit({
    dataDirectory: true,
    diskDirectory: true,
    ephemeralDirectory: true,
    ephemeralRoot: true,
  }).extend({
    listen: AgentConfig.shape.listen.partial({ host: true }),
  }),
  placement: MachinePlacement.optional(),
  choices: Placement.extend({ zones: PlacementNames.optional() }).optional(),
  disk: DiskOrder.optional(),
  /** With this, the outcome has the machine's public address. A closed cluster needs that too, because an update may open it. */
  network: NetworkOrder.optional(),
});
export type MachineOrder = z.infer<typeof MachineOrder>;

/** Whether EC2 Fleet can launch a machine. A fleet's request can name neither an address nor a security group. */
export function usesFleet({ config, network }: Pick<MachineOrder, 'config' | 'network'>): boolean {
  return config.listen.host === undefined && !network?.hasSecurityGroup;
}

/**
 * The result of one launch:
 * - `launched`: this call or an earlier one created the token's instance.
 * - `exited`: the token's instance no longer runs. The token cannot launch another instance.
 * - `called-off`: a teardown cancelled the launch.
 * - `no-capacity`: this placement has no capacity now. Nothing was created.
 * - `refused`: EC2 rejected the launch, for example because of a quota. Nothing was created.
 * - `not-launched`: the launch failed or its result is unknown. Retry with the same token.
 */
export const LaunchOutcome = z.discriminatedUnion('outcome', [
  z.object({
    token: z.string(),
    outcome: z.literal('launched'),
    instanceId: z.string(),
    /** The address and the placement that EC2 Fleet chose. */
    host: z.string().optional(),
    placement: MachinePlacement.optional(),
    publicHost: z.string().optional(),
    revision: Revision.optional(),
    /** The slot's volume, which is attached to the instance. */
    volume: Volume.optional(),
  }),
  z.object({
    token: z.string(),
    outcome: z.literal('exited'),
    /** Absent if EC2 no longer lists the instance. */
    instanceId: z.string().optional(),
    evidence: z.string(),
  }),
  z.object({
    token: z.string(),
    outcome: z.enum(['called-off', 'no-capacity', 'no-free-address', 'refused', 'not-launched']),
    message: z.string(),
  }),
]);
export type LaunchOutcome = z.infer<typeof LaunchOutcome>;

export const DeployRequest = z.discriminatedUnion('action', [
  /**
   * Orders the control API to create or change a cluster, then waits up to `waitMs` until that is done and all nodes serve.
   * A rollback keeps waiting if EC2 refuses a launch. Its order stays until the control API takes it.
   */
  z.strictObject({
    action: z.literal('stand-up'),
    ...Declaration.shape,
    /** The id of CloudFormation's request. All calls with one id count as one deployment, and replace `declaredAtMs`. */
    requestId: z.string().max(128).optional(),
    waitMs: z.int().min(0).max(840_000).default(600_000),
  }),
  /** Starts a rolling update, and then acts like `follow-update`. */
  z.strictObject({
    action: z.literal('start-update'),
    cluster: ClusterName,
    ...NewUpdate.shape,
    waitMs: z.int().min(0).max(840_000).default(600_000),
  }),
  /** Waits up to `waitMs` for the end of a cluster's latest rolling update, and returns that update. */
  z.strictObject({
    action: z.literal('follow-update'),
    cluster: ClusterName,
    waitMs: z.int().min(0).max(840_000).default(600_000),
  }),
  /** Returns the revision that new machines get, and the nodes of `cluster`. Works without the control API. */
  z.strictObject({ action: z.literal('describe'), cluster: ClusterName.optional() }),
  /** Waits up to `waitMs` for an answer of the control API. Changes nothing. */
  z.strictObject({ action: z.literal('ping'), waitMs: z.int().min(0).max(840_000).default(30_000) }),
  /** Lists the clusters that have not been torn down. Works without the control API. */
  z.strictObject({ action: z.literal('clusters'), owner: Declaration.shape.owner }),
  /** Launches machines in parallel and returns an outcome for each. */
  z.strictObject({ action: z.literal('launch'), machines: z.array(MachineOrder).min(1).max(100) }),
  /** Lists the deployment's instances that are not terminated, optionally filtered by cluster or id. */
  z.strictObject({
    action: z.literal('list'),
    clusterUid: ClusterUid.optional(),
    instanceIds: z
      .array(z.string().regex(/^i-[0-9a-f]+$/))
      .min(1)
      .max(200)
      .optional(),
  }),
  /** Lists the deployment's disks. Works without the control API and the table. */
  z.strictObject({ action: z.literal('disks'), cluster: ClusterName.optional(), slot: SlotName.optional() }),
  /** Marks the disks of these nodes as used, so that no instance formats them again. */
  z.strictObject({
    action: z.literal('mark-used'),
    nodes: z
      .array(Disk.pick({ cluster: true, slot: true }))
      .min(1)
      .max(100),
  }),
  /** Lists the machines of a cluster that ended long ago, and still have a row in the table. */
  z.strictObject({ action: z.literal('ended'), clusterUid: ClusterUid }),
  /** Deletes the row of such a machine. */
  z.strictObject({ action: z.literal('discard'), machine: MachineToken }),
  /** Marks a disk as replaced, so that its node gets a new one. */
  z.strictObject({ action: z.literal('set-aside'), id: Disk.shape.id }),
  /** Lists the snapshots of the deployment's disks. */
  z.strictObject({ action: z.literal('snapshots') }),
  /** Describes these snapshots and volumes, and says why a node cannot get them. */
  z.strictObject({ action: z.literal('restore-sources'), ids: z.array(SourceId).max(100) }),
  /** Creates these disks, and waits until they are available. Returns them in the same order. */
  z.strictObject({ action: z.literal('prepare-disks'), disks: z.array(DiskPreparation).max(100) }),
  /** Changes the tags that say which disk is a node's. Only the control API knows when that is safe. */
  z.strictObject({ action: z.literal('assign-disks'), disks: z.array(DiskAssignment).max(100) }),
  /** Returns the end of a machine's log in CloudWatch. If it has none, returns its console output. */
  z.strictObject({
    action: z.literal('console'),
    machine: MachineToken,
    tailBytes: z.int().min(1),
    /** The `earlier` of an answer. */
    before: z.string().optional(),
  }),
]);
export type DeployRequest = z.infer<typeof DeployRequest>;

const SlotStatus = z.object({
  slot: SlotName,
  state: NodeState,
  generation: Generation,
  held: z.literal(true).optional(),
  /** Set once the machine has started its program. */
  hasStarted: z.literal(true).optional(),
  reason: z.string().optional(),
});

export const StandUpAnswer = z.object({
  cluster: ClusterName,
  /** Absent until the control API has created the cluster. */
  uid: ClusterUid.optional(),
  /** True if all nodes are serving, and `update` is complete. Without `rollingUpdate`, programs need only have started. */
  complete: z.boolean(),
  slots: z.array(SlotStatus),
  /** The rolling update that changes an existing cluster. */
  update: UpdateView.optional(),
  /** Why there are no slots yet. */
  message: z.string().optional(),
});
/** `cluster` is missing if there is none of that name. */
export const DescribeAnswer = z.object({
  baseRevision: Revision,
  spotGroups: FleetSettings.shape.spotGroups,
  cluster: RunningCluster.optional(),
});
/** `revision` names the image and the instance's settings of the control API that has answered. */
export const PingAnswer = z.object({ serving: z.boolean(), revision: z.string().optional() });
export const ClustersAnswer = z.object({
  /** `format` is that of the cluster's rows. */
  clusters: z.array(z.object({ name: ClusterName, uid: ClusterUid, format: z.int().optional() })),
});
export const DisksAnswer = z.object({ disks: z.array(Disk) });
export const SourcesAnswer = z.object({ sources: z.array(RestoreSource) });
export const LaunchAnswer = z.object({ outcomes: z.array(LaunchOutcome) });
export const ListedInstance = z.object({
  /** Set if EC2 has ended the instance for a reason that the user must fix. Other terminated instances are not listed. */
  problem: z.string().optional(),
  machine: MachineToken,
  instanceId: z.string(),
  state: z.enum(['pending', 'running', 'stopping', 'stopped', 'shutting-down', 'terminated']),
});
export type ListedInstance = z.infer<typeof ListedInstance>;
export const EndedAnswer = z.object({ machines: z.array(MachineToken) });

export const ListAnswer = z.object({ instances: z.array(ListedInstance) });
/** An answer has about a megabyte at most. With `earlier`, another call gets the text before it. */
export const ConsoleAnswer = z.object({ text: z.string(), earlier: z.string().optional() });

/** Whether the disks of programs are deleted too. The default follows the deployment's removal policy. */
const deleteDisks = z.boolean().optional();

export const TeardownRequest = z.discriminatedUnion('scope', [
  /**
   * Deletes one cluster for good, by its name or its uid. With neither, it deletes all that exist now. The function
   * blocks their launches, and deletes their machines and network interfaces. The control API then frees their names.
   * Disks belong to a name, so a call with a uid never deletes one.
   */
  z
    .strictObject({
      scope: z.literal('cluster'),
      cluster: ClusterName.optional(),
      clusterUid: ClusterUid.optional(),
      deleteDisks,
      /** Succeeds also if nothing has the name `cluster`. */
      ignoreMissing: z.boolean().optional(),
      waitMs: z.int().min(0).max(840_000).default(600_000),
    })
    .refine(({ cluster, clusterUid }) => !(cluster && clusterUid), 'Use either cluster or clusterUid.')
    .refine((each) => !(each.deleteDisks && each.clusterUid), 'deleteDisks needs the name of the cluster.'),
  /** Deletes all machines, and blocks all launches for good. This is a step of the stack's deletion. */
  z.strictObject({
    scope: z.literal('deployment'),
    deleteDisks,
    waitMs: z.int().min(0).max(840_000).default(600_000),
  }),
  /** Deletes these volumes, once no instance has them. */
  z.strictObject({
    scope: z.literal('disks'),
    ids: z.array(Disk.shape.id).min(1),
    waitMs: z.int().min(0).max(840_000).default(0),
  }),
  /** Terminates machines in parallel. Cancels the launch of any that have not been launched yet. */
  z.strictObject({
    scope: z.literal('machines'),
    machines: z.array(MachineToken).min(1).max(100),
    /** Cuts the power instead of shutting down, so that the agents cannot tell anyone that they leave. It also ends a stuck instance. */
    crash: z.boolean().optional(),
    /** How long to wait for termination before returning `ending`. */
    waitMs: z.int().min(0).max(840_000).default(0),
  }),
]);
export type TeardownRequest = z.infer<typeof TeardownRequest>;

/** `gone`: EC2 lists no remaining resources. `ending`: deletion is in progress, so repeat the request. */
export const TeardownAnswer = z.object({
  state: z.enum(['gone', 'ending']),
  /** Descriptions of the remaining resources. */
  left: z.array(z.string()),
  /** Tokens of the requested machines that are confirmed to be terminated or never launched. */
  gone: z.array(z.string()),
  /** The disks that stay, after a call for a name or for all clusters. */
  kept: z.array(Disk).optional(),
});
export type TeardownAnswer = z.infer<typeof TeardownAnswer>;

/** Builds the image for a source unless it exists already. Retries if the last build failed. */
export const BuildRequest = z.strictObject({
  /** Hash of the source and the build's settings, also used as the image tag. @default that of the stack */
  sourceHash: z
    .string()
    .regex(/^[0-9a-zA-Z_.-]{1,128}$/)
    .optional(),
  /** How long to wait for a running build. */
  waitMs: z.int().min(0).max(840_000).default(0),
});
export type BuildRequest = z.infer<typeof BuildRequest>;
export const BuildAnswer = z.object({
  state: z.enum(['built', 'building', 'failed']),
  /** `repository@sha256:…`, once built. */
  image: z.string().optional(),
  /** When the image was pushed, in milliseconds since 1970. */
  builtAtMs: z.number().optional(),
  buildId: z.string().optional(),
  /** The location of the log, or an error message. */
  message: z.string().optional(),
  logGroup: z.string().optional(),
  logStream: z.string().optional(),
});
export type BuildAnswer = z.infer<typeof BuildAnswer>;

/** The requests of the `build` function about the images of groups. The id of a build names a pack in the bucket. */
export const GroupBuildRequest = z.discriminatedUnion('action', [
  /** Builds the image with these options of `docker build`, unless it is being built. Reuses an old one without `rebuild`. */
  z.strictObject({
    action: z.literal('start'),
    id: BuildId,
    options: z.array(z.string()),
    rebuild: z.boolean(),
  }),
  /** Returns the image or its latest build. Starts nothing. */
  z.strictObject({ action: z.literal('find'), id: BuildId }),
  /** Returns a `BuildLogPage` of the latest build. */
  z.strictObject({ action: z.literal('log'), id: BuildId, from: LogCursor.optional() }),
  /** Stops a running build. Without `id`, stops all. */
  z.strictObject({ action: z.literal('stop'), id: BuildId.optional() }),
]);
export type GroupBuildRequest = z.infer<typeof GroupBuildRequest>;
export const GroupBuildAnswer = z.object({ build: BuildView.optional() });

export const RunTestsRequest = z.strictObject({
  cluster: ClusterName,
  /** Runs instead of the built-in checks. */
  script: Script.optional(),
  /** How long to wait for the results, in addition to the script's time limit. */
  waitMs: z.int().min(0).max(840_000).default(120_000),
});
export type RunTestsRequest = z.infer<typeof RunTestsRequest>;
export const RunTestsAnswer = z.object({ ok: z.boolean(), results: z.array(SelfTestResult) });

/** Names of the environment variables passed to the build. */
export const buildVariables = { tag: 'SKEP_IMAGE_TAG', options: 'SKEP_BUILD_OPTIONS' } as const;

export const WatchdogAnswer = z.object({
  /** Time since the control API's last heartbeat. Absent if there has been none. */
  controlApiSilentMs: z.number().optional(),
  /** True if the watchdog Lambda took over healing from the control API during this call. */
  acted: z.boolean(),
  /** Requested redeployments, each as cluster and new machine, such as `bees bootstrap-2@3`. */
  redeployments: z.array(z.string()),
});

export const ReapAnswer = z.object({
  terminated: z.array(z.string()),
  interfaces: z.array(z.string()),
  /** Control plane Auto Scaling groups that were scaled to zero. */
  groups: z.array(z.string()),
  /** ARNs of load balancers. */
  balancers: z.array(z.string()),
  /** The volumes of rehearsals. */
  disks: z.array(z.string()).default([]),
  /** Expired resources that could not be deleted yet. */
  left: z.array(z.string()),
});

/** The settings of a stack that decide about the nodes of its cluster. */
export const DeclaredCluster = z.object({
  Spec: z.string(),
  /** Replaces fields of the groups with values that CloudFormation resolves. Inside `Spec`, their quotes would break the JSON. */
  Groups: z
    .record(
      z.string(),
      z
        .object({
          image: z.string(),
          env: z.record(z.string(), z.coerce.string()),
          secrets: z.record(z.string(), z.string()),
          iamRole: IamRole,
        })
        .partial(),
    )
    .optional(),
  RollingUpdate: z.enum(['true', 'false']),
  AllowEmptyMembers: z.literal('true').optional(),
  /** Before a build, `image` is the hash of the build's inputs. */
  BaseRevision: Revision,
});
export type DeclaredCluster = z.infer<typeof DeclaredCluster>;

/** The values of CloudFormation's `DeletionPolicy` that the disks of programs can have. */
export const DiskPolicy = z.enum(['Retain', 'RetainExceptOnCreate', 'Delete']);
export type DiskPolicy = z.infer<typeof DiskPolicy>;

/** The object in the deployment's bucket that has the latest `Declaration` of a stack's cluster. It outlasts the table. */
export const declarationKey = (cluster: string): string => `declared/${cluster}.json`;

/** The description of the stack's output that names a deployment's `deploy` function. */
export const deployOutputDescription = (deployment: string): string => `The deploy function of ${deployment}`;

/** The description of the stack's output that names the cluster which the user has allowed an update to delete. */
export const replaceOutputDescription = (deployment: string): string =>
  `The cluster that ${deployment} replaces`;

/** Begins the description of the output that has a deployment's name. The path of its construct in the stack follows. */
export const CONSTRUCT_OUTPUT = 'The Skep deployment of the construct ';

/** The value that an update brings. `Output` is the key of the stack's output that has the deployed value. */
const OutputValue = z.object({ Output: z.string(), Value: z.string() });

/**
 * Properties of the custom resources that the `lifecycle` function handles. CloudFormation converts all
 * values to strings, so the spec is passed as JSON.
 *
 * `Deploy`, `Teardown` and `Build` name the functions to invoke. Environment variables would create a
 * dependency cycle: `lifecycle` would depend on the image that it builds.
 */
export const LifecycleProperties = z.discriminatedUnion('Kind', [
  /** Refuses an update that loses a cluster or an option by mistake, or that cannot work. Other resources wait for it. */
  z.object({
    Kind: z.literal('update-check'),
    /** The paths of all `Cluster` constructs in the stack. */
    Constructs: z.array(z.string()).default([]),
    /** The name of the declared cluster. */
    Cluster: z.string().optional(),
    Declared: DeclaredCluster.optional(),
    /** The name of the cluster that the user allows this update to delete. */
    Replace: z.string().optional(),
    /** The names of the options that the user has set. */
    Given: z.array(z.string()).optional(),
    /** The names of the options that the user allows this update to leave out. */
    Unset: z.array(z.string()).optional(),
    /** The settings that cannot change, by their names. */
    Fixed: z.record(z.string(), z.string()),
    /** The version of Skep. The releases 0.1.0 did not record it. */
    Version: z.string().optional(),
    /** The later version that the user allows this update to replace. */
    DowngradeFrom: z.string().optional(),
    /** Set together with `Defaults`. */
    Architecture: OutputValue.optional(),
    /** The properties that the user has not set, and whose change would replace machines. */
    Defaults: z.record(z.string(), OutputValue).optional(),
  }),
  /**
   * Creation and updates wait until a control API with this revision answers. Deletion terminates the machines of all
   * clusters, also of those that the stack does not declare.
   */
  z.object({
    Kind: z.literal('control-api'),
    Revision: z.string(),
    /** An ISO 8601 time after which the control API is not started. */
    ExpiresAt: z.string().optional(),
    Deploy: z.string(),
    Teardown: z.string(),
    /** The control API's Auto Scaling group. An update starts it again if `reap` has emptied it. */
    ControlGroup: z.string(),
  }),
  /**
   * The declared cluster. Its id is the cluster's uid, and deletion removes only that cluster. Creation and updates
   * wait until all nodes serve and are up to date. The attribute `OutdatedNodes` lists those that may stay outdated.
   */
  z.object({
    Kind: z.literal('cluster'),
    ...DeclaredCluster.shape,
    Deployment: z.string(),
    DiskPolicy,
    /** Gets a copy of the declaration, for `skep aws up`. */
    Bucket: z.string(),
    /** An ISO 8601 time after which no cluster is created. */
    ExpiresAt: z.string().optional(),
    Deploy: z.string(),
    Teardown: z.string(),
  }),
  /** Stands for the disks of all programs, and has their removal policy. Only the deletion of the stack deletes them. */
  z.object({ Kind: z.literal('disks'), DiskPolicy, Teardown: z.string() }),
  /** Deletes the bucket together with the stack. With `Retain`, a bucket that has results or uploaded files stays. */
  z.object({ Kind: z.literal('bucket'), Name: z.string(), DiskPolicy }),
  /** The deployment's log group. It stays after a rollback and after an update that drops the construct, because it explains those. */
  z.object({ Kind: z.literal('logs'), Name: z.string(), Deployment: z.string() }),
  /** Creates the service-linked role of a service, such as `autoscaling.amazonaws.com`. Deletion keeps the role. */
  z.object({ Kind: z.literal('service-linked-role'), Service: z.string() }),
  /**
   * Its id is the name of the load balancer. The name changes only if `reap` has deleted the load balancer,
   * which makes CloudFormation create a new one.
   */
  z.object({ Kind: z.literal('balancer-name') }),
  /**
   * Creation waits for the build and returns the attribute `Image` (`repository@sha256:…`).
   * Deletion stops the builds of groups, before CloudFormation deletes their repository.
   */
  z.object({ Kind: z.literal('image'), SourceHash: BuildRequest.shape.sourceHash, Build: z.string() }),
  /** Deletion removes the control API's DNS record, which would block deletion of the hosted zone. */
  z.object({ Kind: z.literal('name'), HostedZone: z.string(), Name: z.string() }),
]);
export type LifecycleProperties = z.infer<typeof LifecycleProperties>;

/**
 * A request from a Lambda function to the control API, stored in the table under `order/<id>`. The control
 * API polls for orders every two seconds, so functions need no network route to it. The function deletes the
 * order after it reads `done` or `failed`.
 */
export const Order = z.object({
  ask: z.discriminatedUnion('kind', [
    /** Becomes `PUT /v1/clusters/{cluster}`. */
    z.object({ kind: z.literal('apply-spec'), ...Declaration.shape }),
    z.object({ kind: z.literal('start-update'), cluster: ClusterName, update: NewUpdate }),
    z.object({ kind: z.literal('ping') }),
    z.object({ kind: z.literal('run-tests'), cluster: ClusterName }),
    /** `test` is the id of the run, so a control API that resumes the order does not run the script again. */
    z.object({ kind: z.literal('run-script'), cluster: ClusterName, test: SelfTestId, script: Script }),
  ]),
  askedAtMs: z.number(),
  /** Set if nobody waits for the result. The order is then valid for as long as this cluster exists. */
  keptFor: ClusterUid.optional(),
  state: z.enum(['asked', 'working', 'done', 'failed']),
  /** The result of `apply-spec`. */
  clusterUid: ClusterUid.optional(),
  /** The id of the update that the order has started. */
  update: z.int().optional(),
  /** The result of `ping`. */
  revision: z.string().optional(),
  /** The result of `run-tests` and `run-script`. */
  results: z.array(SelfTestResult).optional(),
  message: z.string().optional(),
});
export type Order = z.infer<typeof Order>;

/** Keys of the table rows that are not part of a cluster's state. */
export const tableKeys = {
  order: (id: string) => `order/${id}`,
  orders: 'order/',
  /** `{ declaredAtMs, uid }` of a request of CloudFormation. */
  request: (id: string) => `request/${id}`,
  /** `{ atMs, version, health }`, written by the control API every ten seconds. */
  heartbeat: 'heartbeat/control-api',
  /** Coordinates the deploy and teardown functions for one launch token. */
  launch: (machine: { clusterUid: string; token: string }) => `launch/${machine.clusterUid}/${machine.token}`,
  /** Key prefix of the launches of one cluster, or of the whole deployment. */
  launches: (clusterUid?: string) => (clusterUid === undefined ? 'launch/' : `launch/${clusterUid}/`),
  /** Lets all launches of a slot create only one volume. */
  disk: (disk: { clusterUid: string; slot: string }) => `disk/${disk.clusterUid}/${disk.slot}`,
  /** Key prefix of the disks of one cluster, or of the whole deployment. */
  disks: (clusterUid?: string) => (clusterUid === undefined ? 'disk/' : `disk/${clusterUid}/`),
  /** Key prefix of the rows `name/<name>`, in which the control API stores the `{ uid }` of each cluster. */
  names: 'name/',
  /** Not a cluster. Earlier releases read the format of each row under `name/`, and so refuse a store that has this one. */
  storeFormat: 'name/.store',
  /** This row blocks the launches of a cluster, or of the whole deployment. The control API deletes such a cluster. */
  closed: (clusterUid?: string) => `closed/${clusterUid ?? 'deployment'}`,
} as const;

/** Begins the message of a build that the account's quota has refused. That quota can be 0 even if AWS shows another. */
export const CODEBUILD_REFUSES =
  'CodeBuild refuses to build in this account. To use your own Docker engine, run `skep aws deploy --local-build`. In your own CDK project, give `Cluster` the property `localBuild: true`';
