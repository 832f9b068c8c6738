/** The fixed status and title of each problem code. Clients do not need them, so index.ts omits this file. */
import type { ProblemCode } from './problem.ts';

const problemTypes: Record<ProblemCode, readonly [status: number, title: string]> = {
  'bad-request': [400, 'The request is malformed'],
  'bad-metainfo': [400, 'The torrent file is invalid'],
  unauthorized: [401, 'A token is needed'],
  forbidden: [403, 'The token does not allow this'],
  'join-refused': [403, 'The join was refused'],
  'not-found': [404, 'Not found'],
  'node-not-found': [404, 'No such node'],
  'method-not-allowed': [405, 'Method not allowed'],
  'cluster-exists': [409, 'The cluster exists'],
  'cluster-deleting': [409, 'The cluster is being deleted'],
  'cluster-owned': [409, 'The cluster has another owner'],
  'disk-protected': [409, 'This would lose data'],
  'disk-conflict': [409, 'A node cannot take its earlier disk'],
  'fault-not-possible': [409, 'This fault is not possible here'],
  'role-vacant': [409, 'No node has this role now'],
  'torrent-exists': [409, 'The torrent exists'],
  'no-index': [409, 'The cluster has no index'],
  'secret-unavailable': [409, 'A node cannot get its secret'],
  'copy-failed': [409, 'The copy has failed'],
  'files-not-possible': [409, 'This file operation is not possible here'],
  'clusters-not-possible': [409, 'Clusters are not possible here'],
  'runs-not-possible': [409, 'Runs are not possible here'],
  'builds-not-possible': [409, 'Builds are not possible here'],
  'study-running': [409, 'The study has not ended'],
  'study-exists': [409, 'The study exists'],
  'no-results': [409, 'There are no results'],
  'old-term': [409, 'The term is outdated'],
  'wrong-generation': [409, 'Another generation has the slot'],
  'not-healed': [409, 'This node cannot be redeployed'],
  'still-reporting': [409, 'This node is still reporting'],
  held: [409, 'This slot is held'],
  'ring-changing': [409, 'The ring cannot change now'],
  'ring-size': [409, 'The ring cannot have this size'],
  'update-running': [409, 'Another update has not ended'],
  'update-not-possible': [409, 'This update is not possible'],
  'test-conflict': [409, 'The test conflicts with other tests'],
  'generation-over': [410, 'The machine has been replaced'],
  'position-gone': [410, 'This position in the events does not exist'],
  'too-large': [413, 'The request is too large'],
  'too-many-requests': [429, 'Too many requests'],
  'budget-exhausted': [429, 'Too many redeployments'],
  internal: [500, 'Internal error'],
  'store-unavailable': [503, 'The store is unavailable'],
  'node-silent': [504, 'The node did not answer'],
  'index-unavailable': [503, 'The index is unavailable'],
  'disks-unavailable': [503, 'The runner cannot reach its disks'],
  'builder-unavailable': [503, 'The builder of images is unavailable'],
  'no-free-address': [503, 'No free address'],
};

/** The fields that all problem documents with this code share. */
export function problemType(code: ProblemCode) {
  const [status, title] = problemTypes[code];
  return { type: `urn:skep:problem:${code}`, title, status };
}
