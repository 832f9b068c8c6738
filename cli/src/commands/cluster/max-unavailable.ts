import { InvalidArgumentError, Option } from 'commander';

/** Its value is a number, or a share as text. */
export function maxUnavailableOption(description: string): Option {
  return new Option('--max-unavailable <count>', description).argParser((text): number | string => {
    if (/^[1-9]\d{0,3}$/.test(text)) return Number(text);
    if (/^(100|[1-9]\d?) ?%$/.test(text)) return text.replace(' ', '');
    throw new InvalidArgumentError('Write a number of nodes, or a share such as 50%.');
  });
}

export const OVERRIDES_LIMIT = 'number or share of its group that may be down, in place of maxUnavailable';
