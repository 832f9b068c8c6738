/** Entry point of `npm run report`. */
import { writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { buildReport } from './build.ts';
import { renew, reportFolder } from './data.ts';
import { commandOf, studies } from './studies.ts';

const names = Object.keys(studies);
const long = names.filter((name) => studies[name]!.isLong);
const USAGE = `Usage: npm run report [-- --fresh [STUDY... | all]]

Builds docs/report/report.pdf from the runs in docs/report/data/.

  --fresh   Run the studies again first. Without names, this skips the long ones: ${long.join(', ')}.

Studies: ${names.join(', ')}`;

/** Returns the text to print. */
function main(): string {
  const { values, positionals } = parseArgs({
    options: { fresh: { type: 'boolean' }, help: { type: 'boolean', short: 'h' } },
    allowPositionals: true,
  });
  if (values.help) return USAGE;
  const unknown = positionals.find((name) => !values.fresh || (name !== 'all' && !names.includes(name)));
  if (unknown !== undefined) throw new Error(`Unexpected argument ${unknown}.\n\n${USAGE}`);
  if (values.fresh) {
    const named = positionals.includes('all') ? names : positionals;
    const chosen = named.length > 0 ? named : names.filter((name) => !long.includes(name));
    for (const [at, name] of chosen.entries()) {
      console.error(`\nStudy ${at + 1} of ${chosen.length}: ${commandOf(studies[name]!)}`);
      renew(name);
    }
    if (named.length === 0) console.error(`Kept the old data of the long studies: ${long.join(', ')}.`);
  }
  const { pdf, pages, numbers } = buildReport();
  const path = join(reportFolder, 'report.pdf');
  writeFileSync(path, pdf);
  return `Wrote ${relative('.', path)}: ${pages} pages, ${numbers.length} measured numbers.`;
}

try {
  console.log(main());
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}
