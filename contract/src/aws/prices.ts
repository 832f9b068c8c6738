/** AWS's prices in US dollars. cli/src/runners/aws/cost/price-table.ts explains the fields. */
import data from './prices.json' with { type: 'json' };

/** Outside the US, the price of c7a is not a published one. It is that of m7i, times their ratio in us-east-1. */
export const prices = data;

/** The monthly price in us-east-1 of instances with their disks and their public addresses. Undefined if a type is unknown. */
export function monthlyPrice(instances: readonly { type: string; volumeGiB: number }[]): number | undefined {
  const { largePerHour, gp3PerGiBMonth } = prices.regions['us-east-1'];
  const lookUp = (table: Record<string, number>, key = '') => table[key] ?? Number.NaN;
  const total = instances.reduce((sum, { type, volumeGiB }) => {
    const [family, size] = type.split('.');
    const perHour =
      lookUp(largePerHour, family) * lookUp(prices.sizes, size) + prices.everywhere.publicIpv4PerHour;
    return sum + perHour * prices.monthHours + volumeGiB * gp3PerGiBMonth;
  }, 0);
  return Number.isNaN(total) ? undefined : total;
}
