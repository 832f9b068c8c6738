/** The import rules of docs/architecture.md, as a configuration for dependency-cruiser. */
import type { IConfiguration, IForbiddenRuleType } from 'dependency-cruiser';

/** The workspaces that each workspace may import. */
export const allowedImports: Readonly<Record<string, readonly string[]>> = {
  host: [],
  linux: ['host'],
  'p2p-core': ['host'],
  contract: ['host', 'p2p-core'],
  'node-agent': ['host', 'linux', 'p2p-core', 'contract'],
  'control-api': ['host', 'linux', 'p2p-core', 'contract'],
  experiments: ['host', 'linux', 'p2p-core', 'contract'],
  dashboard: ['contract'],
  server: ['host', 'contract', 'control-api', 'experiments'],
  // The simulator must create nodes through the agent, as production does, so it may not import p2p-core.
  sim: ['host', 'contract', 'node-agent', 'control-api', 'experiments'],
  playground: ['contract', 'dashboard', 'sim'],
  lambdas: ['host', 'linux', 'contract', 'control-api'],
  infra: ['contract', 'lambdas'],
  conformance: ['host', 'linux', 'p2p-core', 'contract', 'node-agent'],
  cli: [
    'host',
    'linux',
    'p2p-core',
    'contract',
    'node-agent',
    'control-api',
    'experiments',
    'server',
    'sim',
    'conformance',
  ],
};

/** Matches tests and their helpers, which may import anything. */
export const TEST_CODE = '\\.test\\.ts$|compliance|/(testing|testdata|fixtures)/';

/** Matches the files that may do I/O directly: Host implementations, adapters and entry points. */
export const directIo = [
  '^host/src/(node|sqlite)/',
  '^linux/src/(computer|files|namespaces)/',
  '^linux/src/(network/helper|programs/(archives|commands|environments|image-(programs|service)|local-programs|(named-)?pipes|tree))\\.ts$',
  '^node-agent/src/(main\\.ts|health-check\\.ts|machine/|strategy/sandbox\\.ts)',
  '^node-agent/src/clients/qbittorrent\\.ts$',
  '^control-api/src/deployment/',
  '^control-api/src/stores/sqlite',
  '^control-api/src/migrations/format-1/process-disks\\.ts$',
  '^experiments/src/(bundle|study)/',
  '^control-api/src/launchers/(process/|aws/freezer|docker/engine|kubernetes/(api|network-test))',
  '^sim/src/host/(real-world|real-world-trap|sim-host|disk/digests)\\.ts$',
  '^lambdas/src/[a-z-]+/handler\\.ts$',
  '^lambdas/src/node-containers\\.ts$',
  '^conformance/src/(worker|process-group)\\.ts$',
  '^(infra|cli|server|dashboard/src|playground/src)/',
].join('|');

const inAnyOf = (folders: readonly string[]) => `^(${folders.join('|')})/`;
const workspaces = Object.keys(allowedImports);
/** Leaves out the command's starter, which imports the build step in a clone. */
const product = { path: inAnyOf(workspaces), pathNot: [TEST_CODE, '^cli/bin/'] };

const inSources = (workspace: string, parts: readonly string[]) =>
  `^${workspace}/src/(${parts.join('|')})[/.]`;

/** `layers` lists the folders of `src/` from the top. A folder may import only itself and those of later layers. */
function layerRules(workspace: string, layers: readonly string[][]): IForbiddenRuleType[] {
  return layers.flatMap((layer, index) =>
    layer.map((folder) => ({
      name: `${workspace}-layers`,
      from: { ...product, path: inSources(workspace, [folder]) },
      to: {
        path: `^${workspace}/src/`,
        pathNot: inSources(workspace, [folder, ...layers.slice(index + 1).flat()]),
      },
    })),
  );
}

const controlApiLayers = [
  ['http'],
  ['access', 'healing', 'seedbox', 'page', 'migrations'],
  ['agents'],
  ['clusters'],
  ['decisions', 'launchers', 'deployment'],
  ['stores'],
  ['ports', 'basics'],
];

const decisionLayers = ['agents', 'requests', 'scheduler', 'healing', 'nodes', 'state'];

const decisionRules = decisionLayers.slice(1).map(
  (folder, above): IForbiddenRuleType => ({
    name: 'decision-layers',
    from: { ...product, path: `^control-api/src/decisions/${folder}/` },
    to: { path: `^control-api/src/decisions/(${decisionLayers.slice(0, above + 1).join('|')})/` },
  }),
);

const linuxLayers = [['namespaces'], ['network', 'files'], ['programs'], ['computer']];

const agentLayers = [
  ['machine'],
  ['agent'],
  ['services'],
  ['clients'],
  ['programs', 'strategy'],
  ['ports'],
  ['basics'],
];

const experimentLayers = [
  ['study', 'hunt'],
  ['bundle'],
  ['report'],
  ['statistics', 'run'],
  ['record'],
  ['judge'],
  ['figures'],
  ['evidence'],
  ['plan', 'cluster'],
  ['basics'],
];

const cliLayers = [
  ['commands'],
  ['study', 'hunt', 'demo', 'service', 'container', 'playground'].map((name) => `operations/${name}`),
  ['operations/run', 'operations/cluster'],
  ['operations/assignment', 'operations/watch', 'operations/upgrade'],
  ['operations/scenario', 'operations/daemon', 'operations/torrent'],
  ['runners/registry', 'runners/exec-lines'],
  ['sim', 'process', 'docker', 'kubernetes', 'aws'].map((name) => `runners/${name}`),
  ['runners/shared'],
  ['runners/interface'],
  ['api'],
  ['basics'],
];
const inCli = (parts: readonly string[]) => inSources('cli', parts);
const DAEMON = '^cli/src/operations/daemon/daemon\\.ts$';
const runnerInterface = ['runners/interface', 'runners/registry'];

const cliRules: IForbiddenRuleType[] = [
  ...layerRules('cli', cliLayers),
  {
    name: 'operations-use-the-runner-interface',
    from: { path: inCli(['operations']), pathNot: [TEST_CODE, DAEMON] },
    to: { path: inCli(['runners']), pathNot: inCli(runnerInterface) },
  },
  {
    // On Kubernetes, the daemon is a tunnel. Asking the registry for it would make every command load all runners.
    name: 'daemon-knows-only-kubernetes',
    from: { path: DAEMON },
    to: { path: inCli(['runners']), pathNot: inCli([...runnerInterface, 'runners/kubernetes']) },
  },
];

const forbidden: IForbiddenRuleType[] = [
  ...Object.entries(allowedImports).map(([name, allowed]) => ({
    name: `layer-${name}`,
    from: { ...product, path: inAnyOf([name]) },
    to: { path: inAnyOf([...workspaces, 'test', 'tools']), pathNot: inAnyOf([name, ...allowed]) },
  })),
  ...layerRules('linux', linuxLayers),
  ...layerRules('node-agent', agentLayers),
  ...layerRules('control-api', controlApiLayers),
  ...decisionRules,
  ...layerRules('experiments', experimentLayers),
  ...cliRules,
  { name: 'import-workspaces-by-name', from: product, to: { dependencyTypes: ['local'], pathNot: '^$1/' } },
  { name: 'unresolved', from: product, to: { couldNotResolve: true } },
  {
    name: 'node-modules-only-in-hosts',
    from: { ...product, pathNot: [TEST_CODE, directIo] },
    to: { dependencyTypes: ['core'] },
  },
  {
    name: 'no-real-host-in-sim',
    from: { ...product, path: '^sim/' },
    to: { path: '^host/src/node/' },
  },
  {
    name: 'programs-need-no-protocols',
    from: {
      ...product,
      path: '^(node-agent/src/programs|experiments/src/(hunt|plan/hunt|judge|figures|evidence))/',
    },
    to: { path: '^p2p-core/' },
  },
  // This includes imports of types. Move a type that two files share to the lower one.
  { name: 'no-cycles', from: {}, to: { circular: true } },
];

export const importRules: IConfiguration = {
  forbidden,
  options: {
    // Parse with swc, because dependency-cruiser cannot use the compiler of TypeScript 7.
    parser: 'swc',
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '^[^/]+/dist/|/\\.(emulators|linux|schemathesis-venv)' },
    enhancedResolveOptions: { exportsFields: ['exports'], conditionNames: ['import', 'node', 'default'] },
  },
};
