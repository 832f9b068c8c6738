/** Groups the operations for the OpenAPI document and the reference. */
import { type EndpointName, endpoints } from '../api/endpoints.ts';

/** In the order in which readers see them. A resource is the first word of a path, after the cluster if it has one. */
export const tags = [
  {
    name: 'Experiments',
    description: 'Run scenarios and studies, send their files, build their images, and read their results.',
    resources: ['studies', 'runs', 'scenarios', 'packs', 'builds'],
  },
  {
    name: 'Clusters',
    description: 'Create clusters, and add, replace or remove their nodes.',
    resources: [
      'clusters',
      'nodes',
      'disks',
      'snapshots',
      'restore',
      'copies',
      'images',
      'lease',
      'redeployments',
      'update',
      'restart',
      'operations',
    ],
  },
  {
    name: 'Faults and tests',
    description: 'Break a running cluster, and check that it still works.',
    resources: ['faults', 'warnings', 'start', 'verdict', 'run', 'workload', 'known-secrets', 'tests'],
  },
  {
    name: 'Monitoring',
    description: 'Read events and measurements.',
    resources: ['events', 'samples', 'metrics', 'scrape-targets', 'healthz'],
  },
  {
    name: 'Files and search',
    description: 'Share files in a cluster, and search for them.',
    resources: ['torrents', 'imports', 'uploads', 'path-listings', 'files', 'search', 'blocked'],
  },
  {
    name: 'Seedbox',
    description: 'Control the downloads of `skep ui`.',
    resources: ['downloads', 'seedbox'],
  },
  {
    name: 'Sessions',
    description: 'Sign in, manage tokens, and read the audit record.',
    resources: ['session', 'sessions', 'sign-in-codes', 'viewer-token', 'tokens', 'audit'],
  },
  { name: 'Agents', description: 'Only the nodes of a cluster make these calls.', resources: [] },
];

/** Throws if no tag has the endpoint's resource. */
export function tagOf(name: EndpointName): string {
  const { access, path } = endpoints[name];
  if (access === 'agent' || access === 'joiner') return 'Agents';
  const resource = /^\/(?:v1\/)?(?:clusters\/\{cluster\}\/)?([^/]+)/.exec(path)![1]!;
  const tag = tags.find(({ resources }) => resources.includes(resource));
  if (tag === undefined) throw new Error(`${path} has no tag. Add ${resource} to one in tags.ts.`);
  return tag.name;
}
