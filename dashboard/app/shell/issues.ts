/** Says why the control API has refused a field, in the words and the units of the page's forms. */
import { formatDuration, formatRate } from '../model/format.ts';

/** The labels that do not follow from the names in the API. */
const labels: Record<string, string> = {
  forMs: 'For how long',
  delayMs: 'Extra delay',
  upBytesPerSecond: 'Link rate',
  downBytesPerSecond: 'Link rate',
};

function formatLimit(field: string, limit: number): string {
  if (field.endsWith('Ms')) return formatDuration(limit);
  return field.endsWith('BytesPerSecond') ? formatRate(limit) : String(limit);
}

export function describeIssue({ path, message }: { path: string; message: string }): string {
  const field = path.replace(/^(body|query|params)\./, '');
  const words = field
    .replace(/Ms$/, '')
    .replace(/BytesPerSecond$/, ' limit')
    .replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`);
  const label = labels[field] ?? words.charAt(0).toUpperCase() + words.slice(1);
  const [, relation, limit] =
    /^Too \w+: expected (?:number|int) to be ([<>]=?)(-?[\d.]+)$/.exec(message) ?? [];
  if (relation === undefined) return `Check “${label}”: ${message}`;
  const bound = { '<=': 'at most', '<': 'less than', '>=': 'at least', '>': 'more than' }[relation];
  return `“${label}” must be ${bound} ${formatLimit(field, Number(limit))}.`;
}
