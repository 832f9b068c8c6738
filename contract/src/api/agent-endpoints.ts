/** The endpoints that agents call. They have their own table so that an agent loads no other schemas. */

import * as z from 'zod';
import { JoinAnswer, JoinRequest, Report, ReportAnswer } from '../cluster/agent.ts';
import { BYTES, CopyId, CopyResult } from '../cluster/copies.ts';
import { RoleCredentials } from '../cluster/iam-role.ts';
import { ClusterName, Sha256 } from '../cluster/identity.ts';
import { NodeListParts, NodeListVersion } from '../cluster/node-list.ts';
import { RedeploymentView } from '../cluster/redeployment.ts';
import { LeaseAnswer, LeaseRequest, RedeploymentRequest } from '../cluster/ring.ts';
import { SecretFiles } from '../cluster/secrets.ts';
import type { ClientOf } from './client.ts';
import { endpoint } from './endpoint.ts';
import { inspectionEndpoints } from './inspection-endpoints.ts';

const cluster = z.object({ cluster: ClusterName });
const ofCopy = {
  path: '/v1/clusters/{cluster}/node-copies/{copy}',
  access: 'agent',
  params: cluster.extend({ copy: CopyId }),
} as const;

export const agentEndpoints = {
  health: inspectionEndpoints.health,
  join: endpoint({
    method: 'POST',
    path: '/v1/clusters/{cluster}/join',
    access: 'joiner',
    summary: 'Registers the token that an agent generated. The join secret authenticates the request.',
    params: cluster,
    body: JoinRequest,
    status: 200,
    response: JoinAnswer,
  }),
  report: endpoint({
    method: 'POST',
    path: '/v1/clusters/{cluster}/reports',
    access: 'agent',
    summary: 'Accepts an agent’s report. Responds when its commands change or `waitMs` has passed.',
    params: cluster,
    body: Report,
    status: 200,
    response: ReportAnswer,
  }),
  getNodeList: endpoint({
    method: 'GET',
    path: '/v1/clusters/{cluster}/node-lists/{version}',
    access: 'agent',
    summary:
      'Returns the list of nodes that a program’s command names, or its changes since the version `from`.',
    params: cluster.extend({ version: NodeListVersion }),
    query: z.object({ from: NodeListVersion.optional() }),
    status: 200,
    response: NodeListParts,
  }),
  getPack: endpoint({
    method: 'GET',
    path: '/v1/clusters/{cluster}/packs/{pack}',
    access: 'agent',
    summary: 'Returns one of the packs in the spec of the agent’s cluster.',
    params: cluster.extend({ pack: Sha256 }),
    status: 200,
    response: 'application/octet-stream',
  }),
  getSecrets: endpoint({
    method: 'GET',
    path: '/v1/clusters/{cluster}/secrets',
    access: 'agent',
    summary: 'Returns the secrets of the caller’s own node. Only the current machine of a slot gets them.',
    params: cluster,
    status: 200,
    response: SecretFiles,
  }),
  getRoleCredentials: endpoint({
    method: 'GET',
    path: '/v1/clusters/{cluster}/role-credentials',
    access: 'agent',
    summary:
      'Returns new credentials of the IAM role of the caller’s own group. Only the current machine of a slot gets them.',
    params: cluster,
    status: 200,
    response: RoleCredentials,
  }),
  sendCopy: endpoint({
    ...ofCopy,
    method: 'PUT',
    summary: 'Passes an archive, metrics or a command’s output on to the caller that has asked for it.',
    query: z.object({ bytes: z.coerce.number().min(0).describe('The approximate size of the files.') }),
    body: BYTES,
    status: 204,
    response: 'none',
  }),
  receiveCopy: endpoint({
    ...ofCopy,
    method: 'GET',
    summary: 'Returns the archive or the command’s input that an admin is sending to this node.',
    status: 200,
    response: BYTES,
  }),
  endCopy: endpoint({
    ...ofCopy,
    method: 'POST',
    summary: 'Accepts the result of a copy.',
    body: CopyResult,
    status: 204,
    response: 'none',
  }),
  requestLease: endpoint({
    method: 'PUT',
    path: '/v1/clusters/{cluster}/lease',
    access: 'agent',
    summary: 'Acquires the lease for a higher term, or renews it for the same holder and term.',
    params: cluster,
    body: LeaseRequest,
    status: 200,
    response: LeaseAnswer,
  }),
  requestRedeployment: endpoint({
    method: 'POST',
    path: '/v1/clusters/{cluster}/redeployments',
    access: 'agent',
    summary: 'Replaces a dead machine at the leader’s request. Idempotent.',
    params: cluster,
    body: RedeploymentRequest,
    status: 202,
    response: RedeploymentView,
  }),
};

export type AgentClient = ClientOf<typeof agentEndpoints>;
