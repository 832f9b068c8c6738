/**
 * The endpoints of `skep status`, `nodes`, `logs` and `exec`. They have their own table, because building the schemas of all
 * endpoints takes longer than these commands' work. The other tables list each entry again, at its place in the docs.
 */
import * as z from 'zod';
import { Architecture } from '../cluster/builds.ts';
import { ClusterView, TorrentView } from '../cluster/cluster.ts';
import { Disk } from '../cluster/disks.ts';
import { ClusterName } from '../cluster/identity.ts';
import { MAX_LOG_BYTES } from '../cluster/programs.ts';
import { RedeploymentView } from '../cluster/redeployment.ts';
import { FaultView } from '../faults/fault.ts';
import { RunnerName } from '../study/runner-name.ts';
import { type ApiClientOptions, type BasicResponse, type ClientOf, createClient } from './client.ts';
import { endpoint } from './endpoint.ts';
import { cluster, clusterSlot, Secret } from './params.ts';
import { Problem } from './problem.ts';
import { tokenRoles } from './token-roles.ts';

export const Session = z
  .object({
    role: z.enum(tokenRoles),
    name: z.string().optional().describe('The name of the caller’s token.'),
    hasSeedbox: z.boolean().describe('True for `skep ui`, which has downloads instead of clusters.'),
    hasStudies: z.boolean(),
    runner: RunnerName.optional().describe('The runner of this server’s clusters.'),
    architecture: Architecture.optional().describe('The architecture of the nodes, if the server knows it.'),
  })
  .meta({ id: 'Session', description: 'What the caller may do, and what this server offers.' });
export type Session = z.infer<typeof Session>;

export const inspectionEndpoints = {
  health: endpoint({
    method: 'GET',
    path: '/healthz',
    access: 'anyone',
    summary:
      'Checks that the control API responds. It ignores the store, because a restart would not repair that.',
    status: 200,
    response: z.object({
      ok: z.boolean(),
      version: z.string(),
      build: z.string().optional().describe('Changes with the code. Version 0.1.0 has none.'),
      /** The control API's current Unix time. Nodes compare their clocks with it. */
      wallTimeMs: z.number(),
    }),
  }),
  getSession: endpoint({
    method: 'GET',
    path: '/v1/session',
    access: 'viewer',
    summary: 'Returns the name and the role of the caller’s token, and the features of this server.',
    status: 200,
    response: Session,
  }),
  createSignInCode: endpoint({
    method: 'POST',
    path: '/v1/sign-in-codes',
    access: 'operator',
    isAudited: false,
    summary:
      'Creates a code that signs a browser in with the caller’s name and role. It works once, within an hour.',
    status: 201,
    response: z.object({ code: Secret }),
  }),
  getViewerToken: endpoint({
    method: 'GET',
    path: '/v1/viewer-token',
    access: 'admin',
    summary:
      'Returns the token `viewer`, unless it is revoked. You can share it or put it in the dashboard’s URL.',
    status: 200,
    response: z.object({ token: z.string().optional() }),
  }),
  listClusters: endpoint({
    method: 'GET',
    path: '/v1/clusters',
    access: 'viewer',
    summary: 'Lists all clusters.',
    query: z.object({
      nodes: z.enum(['all', 'none']).default('all').describe('With `none`, the lists of nodes are empty.'),
    }),
    status: 200,
    response: z.array(ClusterView),
  }),
  getCluster: endpoint({
    method: 'GET',
    path: '/v1/clusters/{cluster}',
    access: 'viewer',
    summary: 'Returns a cluster with its lease and nodes.',
    params: cluster,
    status: 200,
    response: ClusterView,
  }),
  listDisks: endpoint({
    method: 'GET',
    path: '/v1/disks',
    access: 'viewer',
    summary: 'Lists the disks of programs as the runner records them, also those of deleted clusters.',
    query: z.object({ cluster: ClusterName.optional() }),
    status: 200,
    response: z.array(Disk),
  }),
  recordExec: endpoint({
    method: 'POST',
    path: '/v1/clusters/{cluster}/nodes/{slot}/execs',
    access: 'admin',
    summary:
      'Adds to the events and the audit record that someone runs a command on a node. `skep exec` calls this.',
    params: clusterSlot,
    body: z.strictObject({
      program: z.string().min(1).max(100),
      command: z
        .array(z.string())
        .optional()
        .describe('For the audit record, which keeps 16,384 characters.'),
    }),
    status: 204,
    response: 'none',
  }),
  recordTunnel: endpoint({
    method: 'POST',
    path: '/v1/clusters/{cluster}/nodes/{slot}/tunnels',
    access: 'admin',
    summary: 'Adds to the audit record that someone opens a port of a node. `skep port-forward` calls this.',
    params: clusterSlot,
    body: z.strictObject({ port: z.int().min(1).max(65_535) }),
    status: 204,
    response: 'none',
  }),
  nodeLogs: endpoint({
    method: 'GET',
    path: '/v1/clusters/{cluster}/nodes/{slot}/logs',
    access: 'viewer',
    summary: 'Returns the end of the log of a slot’s current machine or of an earlier generation.',
    params: clusterSlot,
    query: z.object({
      generation: z.coerce.number().int().min(1).optional(),
      tailBytes: z.coerce.number().int().min(1).max(MAX_LOG_BYTES).default(65_536),
    }),
    status: 200,
    response: 'text/plain',
  }),
  listRedeployments: endpoint({
    method: 'GET',
    path: '/v1/clusters/{cluster}/redeployments',
    access: 'viewer',
    summary: 'Lists redeployments, newest first.',
    params: cluster,
    status: 200,
    response: z.array(RedeploymentView),
  }),
  listTorrents: endpoint({
    method: 'GET',
    path: '/v1/clusters/{cluster}/torrents',
    access: 'viewer',
    summary: 'Lists the cluster’s torrents.',
    params: cluster,
    status: 200,
    response: z.array(TorrentView),
  }),
  listFaults: endpoint({
    method: 'GET',
    path: '/v1/clusters/{cluster}/faults',
    access: 'viewer',
    summary: 'Lists injected faults, newest first.',
    params: cluster,
    status: 200,
    response: z.array(FaultView),
  }),
} as const;

/** A part of `ApiClient`, which can therefore take its place. */
export type InspectionClient = ClientOf<typeof inspectionEndpoints, BasicResponse>;

export const createInspectionClient = (options: ApiClientOptions<BasicResponse>): InspectionClient =>
  createClient<typeof inspectionEndpoints, BasicResponse>(inspectionEndpoints, Problem, {
    ...options,
    parsing: { jitless: true },
  });
