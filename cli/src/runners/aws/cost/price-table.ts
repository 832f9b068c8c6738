/** Loads and validates the built-in price table (contract/src/aws/prices.json), and looks up prices. */
import { prices as data } from '@skep/contract/aws/prices';
import * as z from 'zod';
import { exitCodes } from '../../../basics/exit-codes.ts';
import { CliError } from '../../../basics/failure.ts';

const price = z.number().positive();

const PriceTable = z.strictObject({
  /** The date on which the prices were collected. */
  compiled: z.iso.date(),
  currency: z.literal('USD'),
  source: z.string(),
  /** Hours per month, to convert monthly prices. */
  monthHours: price,
  /** Price of each size, relative to the `large` size of its family. */
  sizes: z.record(z.string(), price),
  /** The sizes that each family has. */
  families: z.record(z.string(), z.array(z.string())),
  regions: z.record(
    z.string(),
    z.strictObject({
      largePerHour: z.record(z.string(), price),
      gp3PerGiBMonth: price,
      dynamodbPerMillion: z.strictObject({ writes: price, reads: price }),
      loadBalancerPerHour: price,
      /** The first price tier, without the free 100 GB of each month. We have not checked these prices against AWS's list. */
      toInternetPerGB: price,
    }),
  ),
  everywhere: z.strictObject({
    publicIpv4PerHour: price,
    /** Sum of the sender's and the receiver's charges for one GB. */
    betweenZonesPerGB: price,
    secretPerMonth: price,
    hostedZonePerMonth: price,
    /** One dashboard, six custom metrics, and alarms on six metrics. */
    monitoringPerMonth: price,
    lambdaPerMillionCalls: price,
    lambdaPerGBSecond: price,
    buildPerMinute: price,
  }),
});
export type PriceTable = z.infer<typeof PriceTable>;
export type RegionPrices = PriceTable['regions'][string];

export const priceTable: PriceTable = PriceTable.parse(data);

/** Lists all instance types that have a price. */
export function knownInstanceTypes(table: PriceTable): string[] {
  return Object.entries(table.families).flatMap(([family, sizes]) =>
    sizes.map((size) => `${family}.${size}`),
  );
}

/** Throws `CliError` for an unknown region. */
export function regionPrices(table: PriceTable, region: string): RegionPrices {
  const prices = table.regions[region];
  if (prices !== undefined) return prices;
  const known = Object.keys(table.regions).join(', ');
  throw new CliError(
    'unknown-price',
    exitCodes.usage,
    `The price table has no region ${region}. For an estimate, set --region to one of: ${known}.`,
  );
}

/** Returns the on-demand price in USD per hour. Throws `CliError` for an unknown type. */
export function instancePricePerHour(table: PriceTable, region: string, type: string): number {
  const { largePerHour } = regionPrices(table, region);
  const [family = '', size = ''] = type.split('.');
  const large = largePerHour[family];
  const factor = table.families[family]?.includes(size) ? table.sizes[size] : undefined;
  if (large !== undefined && factor !== undefined) return large * factor;
  throw new CliError(
    'unknown-price',
    exitCodes.usage,
    `The price table has no instance type ${type} in ${region}. Known types: ${knownInstanceTypes(table).join(', ')}.`,
  );
}
