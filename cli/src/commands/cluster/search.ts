import { shellCommand } from '@skep/experiments/shell-command';
import { type Command, Option } from 'commander';
import { collected, parseHostAndPort, timeOption } from '../../basics/arguments.ts';
import type { Context, Perform } from '../../basics/context.ts';
import { printable } from '../../basics/terminal/format.ts';
import {
  type ClusterFlags,
  clusterCommand,
  connectToCluster,
  isOwnApi,
} from '../../operations/daemon/connect.ts';
import type { DhtSearchFlags } from './search-dht.ts';
import { printResults } from './search-results.ts';

interface SearchFlags extends ClusterFlags, DhtSearchFlags {
  readonly dht?: boolean;
  readonly node?: string;
  readonly page?: string;
}

export function searchCommand(perform: Perform): Command {
  return clusterCommand('search')
    .description('Find torrents by words in their names and file names')
    .argument('<words...>', 'up to 8 words that must all match; the last may be the start of a word')
    .option('--node <node>', 'ask only this index node, such as index-2')
    .option('--page <page>', 'continue an earlier search, which printed this value')
    .addOption(
      new Option('--dht', 'search the DHT instead of a cluster; slower, and sees less').conflicts([
        'api',
        'cluster',
        'node',
        'page',
      ]),
    )
    .addOption(
      new Option(
        '--dht-bootstrap <host:port>',
        'search the DHT of this node instead of the public one; repeatable',
      )
        .argParser(collected(parseHostAndPort))
        .implies({ dht: true }),
    )
    .addOption(timeOption('--timeout', 'with --dht, stop searching after this time', { byDefault: '30s' }))
    .action((words: string[], flags: SearchFlags) =>
      perform(flags, async (context) => {
        const search = flags.dht ? (await import('./search-dht.ts')).searchDht : searchCluster;
        return search(context, words, flags);
      }),
    );
}

async function searchCluster(context: Context, words: string[], flags: SearchFlags): Promise<void> {
  const { output } = context;
  const { api, url, cluster } = await connectToCluster(context, flags);
  const query = { q: words.join(' '), node: flags.node, page: flags.page };
  const answer = await api.search({ params: { cluster }, query });
  output.result(answer);
  // The peers of another computer's cluster may have private addresses, as on AWS and Kubernetes.
  printResults(output, answer.results, isOwnApi(context, url) ? 'skep get' : fetchCommandOf(flags));
  if (answer.isPartial) output.note(`${answer.answeredBy.slot} is new, so some results may be missing.`);
  if (answer.nextPage) output.note(`For older results, add --page ${printable(answer.nextPage)}`);
}

function fetchCommandOf({ api, tokenFile, cluster }: ClusterFlags): string {
  const options = Object.entries({ '--api': api, '--token-file': tokenFile, '--cluster': cluster });
  return shellCommand(['skep', 'fetch', ...options.flatMap(([name, value]) => (value ? [name, value] : []))]);
}
