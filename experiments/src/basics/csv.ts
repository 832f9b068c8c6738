export type CsvCell = string | number | boolean | null;
export type CsvRow = Readonly<Record<string, CsvCell>>;

/** Formats rows as CSV with a header line. Quotes follow RFC 4180. */
export function toCsv(rows: readonly CsvRow[]): string {
  const field = (cell: CsvCell) => {
    const text = String(cell ?? '');
    return /[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
  };
  const lines = [Object.keys(rows[0] ?? { run: null }), ...rows.map((row) => Object.values(row))];
  return lines.map((cells) => `${cells.map(field).join(',')}\n`).join('');
}
