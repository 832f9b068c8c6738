/** Entry point of the process that runs one case. Its arguments are the case's ID and a `Job`. It prints the `Outcome` as one line. */
import { runCase } from './case.ts';
import { cases } from './cases/index.ts';

const [id, job] = process.argv.slice(2);
const stop = new AbortController();
process.on('SIGTERM', () => stop.abort());
const outcome = await runCase(cases.find((each) => each.id === id)!, JSON.parse(job!), stop.signal);
process.stdout.write(`${JSON.stringify(outcome)}\n`);
