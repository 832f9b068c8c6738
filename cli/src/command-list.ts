/** The list of commands. It has all that `skep --help` shows, so that the help loads no command. */
import type { Command } from 'commander';
import type { Perform } from './basics/context.ts';

type MakeCommand = (perform: Perform) => Command;

export interface CommandEntry {
  /** The words after the name in `skep --help`. A test compares them with the command's options and arguments. */
  readonly usage?: string;
  readonly description: string;
  load(): Promise<MakeCommand>;
  /** For a command that starts much faster without its subcommands. */
  loadSubcommands?(): Promise<readonly MakeCommand[]>;
}

/** In the order of the help text. */
export const commandGroups: Readonly<Record<string, Readonly<Record<string, CommandEntry>>>> = {
  'Clusters:': {
    demo: {
      usage: '[options]',
      description: 'Start a cluster, share a file, kill the leader and watch the cluster heal',
      load: async () => (await import('./commands/cluster/demo.ts')).demoCommand,
    },
    playground: {
      usage: '[options]',
      description: 'Run a simulated cluster in a browser tab, with eight lessons',
      load: async () => (await import('./commands/cluster/playground.ts')).playgroundCommand,
    },
    up: {
      usage: '[options] [spec]',
      description: 'Create, start or update a cluster, with a local control API if needed',
      load: async () => (await import('./commands/cluster/up.ts')).upCommand,
    },
    down: {
      usage: '[options]',
      description: 'Stop a cluster, and keep the disks of its programs',
      load: async () => (await import('./commands/cluster/down.ts')).downCommand,
    },
    disks: {
      usage: '[options]',
      description: 'List or delete the disks of programs, also after their cluster is gone',
      load: async () => (await import('./commands/cluster/disks.ts')).disksCommand,
    },
    share: {
      usage: '[options] <content>',
      description: 'Send a file, a folder or a torrent to every peer, and verify the copies',
      load: async () => (await import('./commands/cluster/share.ts')).shareCommand,
    },
    fetch: {
      usage: '[options] <torrent>',
      description: "Copy a cluster's torrent to this computer, through the control API",
      load: async () => (await import('./commands/cluster/fetch.ts')).fetchCommand,
    },
    status: {
      usage: '[options]',
      description: 'Say whether each cluster is well, and show its nodes, leader, faults and metrics',
      load: async () => (await import('./commands/cluster/status.ts')).statusCommand,
    },
    dashboard: {
      usage: '[options]',
      description: 'Print a link that signs a browser in to the dashboard',
      load: async () => (await import('./commands/cluster/dashboard.ts')).dashboardCommand,
    },
    nodes: {
      usage: '[options]',
      description:
        'List, inspect, test, stop, start, add, remove, redeploy or restore the nodes of a cluster',
      load: async () => (await import('./commands/cluster/nodes.ts')).nodesCommand,
      loadSubcommands: async () => (await import('./commands/cluster/nodes-subcommands.ts')).nodesSubcommands,
    },
    update: {
      description: 'Show or cancel a rolling update',
      load: async () => (await import('./commands/cluster/update.ts')).updateCommand,
    },
    upgrade: {
      usage: '[options]',
      description: 'Bring the control API to this version of Skep, or go back, while programs keep running',
      load: async () => (await import('./commands/cluster/upgrade.ts')).upgradeCommand,
    },
    kill: {
      usage: '[options] <nodes>',
      description: 'Kill nodes without warning, so that the cluster must detect the failure',
      load: async () => (await import('./commands/cluster/kill.ts')).killCommand,
    },
    fault: {
      usage: '[options] <fault>',
      description: 'Inject a fault, such as a crash or a network partition, or list or cancel faults',
      load: async () => (await import('./commands/cluster/fault.ts')).faultCommand,
    },
    logs: {
      usage: '[options] [nodes...]',
      description: 'Show the logs of nodes, merged by time',
      load: async () => (await import('./commands/cluster/logs.ts')).logsCommand,
    },
    exec: {
      usage: '[options] <node> [command...]',
      description: 'Run a command or a shell where the program of a node runs',
      load: async () => (await import('./commands/cluster/exec.ts')).execCommand,
    },
    cp: {
      usage: '[options] <source> <dest>',
      description: 'Copy a file or a folder from or to the node of a program',
      load: async () => (await import('./commands/cluster/cp.ts')).cpCommand,
    },
    'port-forward': {
      usage: '[options] <node> <[local:]port>',
      description: "Open a TCP port of a node's program on this computer",
      load: async () => (await import('./commands/cluster/port-forward.ts')).portForwardCommand,
    },
    events: {
      usage: '[options]',
      description: "Show a cluster's events (with --json, one object per line)",
      load: async () => (await import('./commands/cluster/events.ts')).eventsCommand,
    },
    tokens: {
      description: 'Create, list, rotate and revoke the named tokens of a team',
      load: async () => (await import('./commands/cluster/tokens.ts')).tokensCommand,
    },
    audit: {
      usage: '[options]',
      description: 'Show who has changed something, has entered a node or was refused',
      load: async () => (await import('./commands/cluster/audit.ts')).auditCommand,
    },
    aws: {
      description: 'Price, deploy, reach and destroy a cluster on AWS',
      load: async () => (await import('./commands/aws/aws.ts')).awsCommand,
    },
  },
  'Experiments:': {
    run: {
      usage: '[options] <scenario>',
      description: 'Run a scenario or a study, check its expectations and save the results',
      load: async () => (await import('./commands/study/run.ts')).runCommand,
    },
    hunt: {
      usage: '[options] <scenario>',
      description: 'Search for the faults that break a scenario, and shrink them to a short timeline',
      load: async () => (await import('./commands/study/hunt.ts')).huntCommand,
    },
    new: {
      description: 'Write files to start from',
      load: async () => (await import('./commands/study/new.ts')).newCommand,
    },
    study: {
      description: 'Check scenario files, cancel runs, and report, compare and merge their results',
      load: async () => (await import('./commands/study/study.ts')).studyCommand,
    },
  },
  'BitTorrent, without a cluster:': {
    torrent: {
      description: 'Create, inspect and search for torrents, run a tracker, query the DHT, or test a client',
      async load() {
        const { torrentCommand } = await import('./commands/torrent/torrent.ts');
        // `skep get` imports that module too, and must not load the code of these subcommands.
        const { checkCommand } = await import('./commands/torrent/check.ts');
        const { blockCommand } = await import('./commands/cluster/block.ts');
        const { searchCommand } = await import('./commands/cluster/search.ts');
        return (perform) =>
          torrentCommand(perform)
            .addCommand(searchCommand(perform))
            .addCommand(blockCommand(perform))
            .addCommand(checkCommand(perform));
      },
    },
    seed: {
      usage: '[options] <path>',
      description: 'Share a file or folder until you press Ctrl-C',
      load: async () => (await import('./commands/torrent/seed.ts')).seedCommand,
    },
    get: {
      usage: '[options] <torrent...>',
      description: 'Download and verify torrents, or resume an interrupted download',
      load: async () => (await import('./commands/torrent/get.ts')).getCommand,
    },
    ui: {
      usage: '[options]',
      description: 'Run your downloads in the background, and open their web page',
      load: async () => (await import('./commands/torrent/ui.ts')).uiCommand,
    },
  },
  'This computer:': {
    doctor: {
      usage: '[options] [name...]',
      description: 'Check what each runner needs, and print the commands that install the missing parts',
      load: async () => (await import('./commands/doctor.ts')).doctorCommand,
    },
    container: {
      usage: '[options] [command...]',
      description: 'Open a shell or run a skep command in a Linux container, in the current folder',
      load: async () => (await import('./commands/container.ts')).containerCommand,
    },
    service: {
      description: 'Run a bootstrap ring or a seedbox as a systemd service',
      load: async () => (await import('./commands/service.ts')).serviceCommand,
    },
  },
};
