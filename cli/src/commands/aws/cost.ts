import { Command } from 'commander';
import { absolutePath, parseSize, parseTimeToLive } from '../../basics/arguments.ts';
import type { Perform } from '../../basics/context.ts';
import { readSpec } from '../../operations/scenario/spec-file.ts';
import { costSettings, parseContext } from '../../runners/aws/app-context.ts';
import { costOf } from '../../runners/aws/cost/cost.ts';
import { costLines } from '../../runners/aws/cost/cost-table.ts';
import { deploymentSize, withoutCluster } from '../../runners/aws/cost/deployment-size.ts';
import { priceTable } from '../../runners/aws/cost/price-table.ts';
import { priceRegion, withRegionOption } from '../../runners/aws/flags.ts';
import type { AppContext, RegionFlags } from '../../runners/interface/flags.ts';

interface CostFlags extends RegionFlags {
  readonly ttl?: number;
  readonly controlInstanceType?: string;
  readonly contentSize?: number;
  readonly loadBalancer?: boolean;
  readonly set?: AppContext;
}

export function costCommand(perform: Perform): Command {
  return withRegionOption(new Command('cost'))
    .description('Estimate the hourly, daily and total cost of a cluster on AWS')
    .argument('[spec]', 'cluster spec, or a scenario whose cluster to use (YAML file)', absolutePath)
    .option('--ttl <time>', 'time to live, such as 30m, 8h or 2d (default: 8h)', parseTimeToLive)
    .option('--control-instance-type <type>', 'EC2 instance type of the control API')
    .option(
      '--content-size <size>',
      'download size per peer, such as 4G, to estimate cross-zone traffic',
      parseSize,
    )
    .option('--load-balancer', 'include a load balancer for the control API')
    .option('--set <key=value>', 'setting of the stack, such as volumeGiB=200; repeatable', parseContext)
    .addHelpText('after', '\nThe estimate uses a built-in price table and does not contact AWS.')
    .action((specPath: string | undefined, flags: CostFlags) =>
      perform(flags, async (context) => {
        const { spec } = await readSpec(context, specPath, {}, 'aws');
        const { hasCluster, ...settings } = costSettings(flags.set ?? {});
        const size = deploymentSize(spec, {
          ...settings,
          region: priceRegion(context, flags),
          hours: flags.ttl,
          controlInstanceType: flags.controlInstanceType,
          contentBytes: flags.contentSize,
          loadBalancer: flags.loadBalancer ?? settings.loadBalancer,
        });
        const cost = costOf(priceTable, hasCluster ? size : withoutCluster(size));
        if ((flags.set?.spot ?? 'false') !== 'false')
          context.output.note(
            'Spot prices change all the time, so this estimate uses the higher on-demand prices.',
          );
        const { compiled, source, currency } = priceTable;
        context.output.result({ region: size.region, currency, prices: { compiled, source }, ...cost });
        context.output.line(`${spec.name} in ${size.region}`);
        for (const line of costLines(cost, priceTable)) context.output.line(line);
      }),
    );
}
