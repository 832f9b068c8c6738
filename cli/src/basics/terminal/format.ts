/** Formats sizes, rates, durations and tables for the terminal. */

const binaryUnits = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

/** Formats `1536` as `1.5 KiB`, with at most three digits. */
export function formatBytes(bytes: number): string {
  let value = Math.max(0, bytes);
  let unit = 0;
  while (value >= 999.5 && unit < binaryUnits.length - 1) {
    value /= 1024;
    unit += 1;
  }
  const digits = unit === 0 || value >= 99.95 ? 0 : 1;
  return `${value.toFixed(digits)} ${binaryUnits[unit]}`;
}

/** Formats `2097152` as `2.0 MiB/s`. */
export function formatRate(bytesPerSecond: number): string {
  return `${formatBytes(bytesPerSecond)}/s`;
}

/** Formats `83` as `83 ms`, `1234` as `1.23 s`, and `61000` as `1 min 01 s`. */
export function formatDuration(durationMs: number): string {
  const ms = Math.max(0, durationMs);
  if (ms < 999.5) return `${Math.round(ms)} ms`;
  if (ms < 9_995) return `${(ms / 1000).toFixed(2)} s`;
  if (ms < 59_950) return `${(ms / 1000).toFixed(1)} s`;
  const seconds = Math.round(ms / 1000);
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ${padded(seconds % 60)} s`;
  const minutes = Math.round(seconds / 60);
  return `${Math.floor(minutes / 60)} h ${padded(minutes % 60)} min`;
}

const padded = (value: number): string => String(value).padStart(2, '0');

/** Rounds down, so that 100% always means complete. */
export function formatPercent(fraction: number): string {
  return `${Math.floor(Math.min(1, Math.max(0, fraction)) * 100)}%`;
}

/**
 * Replaces control characters, direction marks, invisible characters and invalid UTF-8 with `\ufffd`. This
 * keeps untrusted text from torrents and logs from controlling the terminal. Tabs become spaces.
 */
export function printable(text: string): string {
  return text.toWellFormed().replaceAll('\t', '    ').replace(deceptive, '\ufffd');
}

const deceptive =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern must match control characters
  /[\u0000-\u001f\u007f-\u009f\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g;

/** The data of an event on one line, as in `kind=crash forMs=0`. Values longer than `maxLength` end in an ellipsis. */
export function formatFields(data: object, maxLength = Infinity): string {
  const fields = Object.entries(data).map(([key, value]) => {
    const text = String(value).trim().replace(/\s+/g, ' ');
    return `${key}=${text.slice(0, maxLength)}${text.length > maxLength ? '…' : ''}`;
  });
  return fields.join(' ');
}

/** Pads each column to its widest cell, except for the last column. */
export function formatTable(header: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const all = [header, ...rows];
  const widths = header.map((_, column) => Math.max(...all.map((row) => row[column]?.length ?? 0)));
  return all.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  );
}

const MAX_COLUMNS = 120;

/** Continues a wide table below itself. Each part repeats the first `keys` columns. */
export function formatWideTable(
  header: readonly string[],
  rows: readonly (readonly string[])[],
  keys = 1,
): string[] {
  for (let end = header.length; ; end--) {
    const lines = formatTable(
      header.slice(0, end),
      rows.map((row) => row.slice(0, end)),
    );
    if (end > keys + 1 && lines.some((line) => line.length > MAX_COLUMNS)) continue;
    if (end === header.length) return lines;
    const rest = (row: readonly string[]) => row.toSpliced(keys, end - keys);
    return [...lines, '', ...formatWideTable(rest(header), rows.map(rest), keys)];
  }
}

/** Joins `parts` with spaces. A part that does not fit begins a new line with `indent`. */
export function wrapParts([first = '', ...parts]: readonly string[], indent = ''): string[] {
  const lines = [first];
  for (const part of parts) {
    const longer = `${lines.at(-1)} ${part}`;
    if (longer.length > MAX_COLUMNS) lines.push(indent + part);
    else lines[lines.length - 1] = longer;
  }
  return lines;
}

/** Like `formatTable`, without the `optional` columns in which every row has `-`. */
export function formatFilledColumns(
  header: readonly string[],
  rows: readonly (readonly string[])[],
  optional = header,
): string[] {
  const isShown = (_: string, column: number) =>
    !optional.includes(header[column]!) || rows.some((row) => row[column] !== '-');
  return formatTable(
    header.filter(isShown),
    rows.map((row) => row.filter(isShown)),
  );
}
