/** Entry point of `npm run report`. Builds docs/report/report.pdf from the data of `npm run results`. */
import { writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { messageOf } from '@skep/contract/unknown-values';
import { buildReport, reportFolder } from './build.ts';

try {
  const { pdf, pages, numbers, contradicted } = buildReport();
  const path = join(reportFolder, 'report.pdf');
  writeFileSync(path, pdf);
  console.log(`Wrote ${relative('.', path)}: ${pages} pages, ${numbers.length} measured numbers.`);
  if (contradicted.length > 0)
    throw new Error(['The data contradict these claims. Rewrite them:', ...contradicted].join('\n- '));
} catch (error) {
  console.error(messageOf(error));
  process.exitCode = 1;
}
