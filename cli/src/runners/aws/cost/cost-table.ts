/** Formats a cost estimate for the terminal. */
import { countOf } from '@skep/contract/words';
import { CliError } from '../../../basics/failure.ts';
import { formatTable } from '../../../basics/terminal/format.ts';
import type { Output } from '../../../basics/terminal/output.ts';
import { type Cost, costOf, type DeploymentSize } from './cost.ts';
import { type PriceTable, priceTable } from './price-table.ts';

/** Formats `0.0168` as `$0.017`: three decimals below one dollar, otherwise two. */
export function formatDollars(amount: number): string {
  if (amount > 0 && amount < 0.0005) return '<$0.001';
  return `$${amount.toFixed(amount < 1 ? 3 : 2)}`;
}

/** Lists each item's hourly, daily and total cost. One-time costs have only a total. */
export function costLines(cost: Cost, table: PriceTable): string[] {
  const hours = Number(cost.hours.toFixed(2));
  const row = (what: string, quantity: string, perHour: number) => [
    what,
    quantity,
    formatDollars(perHour),
    formatDollars(perHour * 24),
    formatDollars(perHour * cost.hours),
  ];
  return [
    ...formatTable(
      ['ITEM', 'QUANTITY', 'PER HOUR', 'PER DAY', `TOTAL (${hours} H)`],
      [
        ...cost.items.map(({ what, quantity, perHour }) => row(what, quantity, perHour)),
        ...cost.once.map(({ what, quantity, amount }) => [what, quantity, 'once', '', formatDollars(amount)]),
        ['total', '', formatDollars(cost.perHour), formatDollars(cost.perDay), formatDollars(cost.untilEnd)],
      ],
    ),
    ...(cost.perMonthAfterEnd === 0
      ? []
      : [
          `The disks of programs outlast the expiry, and by default the stack. They cost ${formatDollars(cost.perMonthAfterEnd)} per month until you delete them.`,
        ]),
    ...accessLines(cost),
    ...(cost.creditsPerHour === 0
      ? []
      : [
          `CPU credits cost at most ${formatDollars(cost.creditsPerHour)} more per hour, with all CPUs at full load.`,
        ]),
    `${table.source} (${table.compiled})`,
  ];
}

function accessLines({ access }: Cost): string[] {
  if (access === undefined) return [];
  const { elasticIps, elasticIpsPerMonth, perGB, worstPerDay, hasUnlimitedNodes } = access;
  const traffic = [`Traffic to outsiders costs ${formatDollars(perGB)} per GB on top.`];
  if (worstPerDay > 0)
    traffic.push(`At the limits of Skep's nodes, that is about ${formatDollars(worstPerDay)} per day.`);
  if (hasUnlimitedNodes) traffic.push('Open programs, and peers without `upload`, have no such limit.');
  const lasting = `The stack keeps ${countOf(elasticIps, 'Elastic IP')} after the expiry, for ${formatDollars(elasticIpsPerMonth)} per month until you destroy it.`;
  return [...(elasticIps > 0 ? [lasting] : []), traffic.join(' ')];
}

/** Prints and returns the estimate. If a price is unknown, prints a warning and returns undefined. */
export function printCost(output: Output, size: DeploymentSize): Cost | undefined {
  try {
    const cost = costOf(priceTable, size);
    for (const line of costLines(cost, priceTable)) output.note(line);
    return cost;
  } catch (error) {
    if (!(error instanceof CliError && error.code === 'unknown-price')) throw error;
    output.note(`skep: The cost is unknown. ${error.message}`);
    return undefined;
  }
}
