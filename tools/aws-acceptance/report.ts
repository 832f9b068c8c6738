/** The acceptance run's one file. People attach it to issues, so it must not contain secrets. */
import { writeFileSync } from 'node:fs';
import { messageOf } from '@skep/contract/unknown-values';
import { version } from '@skep/host/version';

interface Step {
  readonly name: string;
  readonly log: string[];
  seconds?: string;
  result: 'unfinished' | 'passed' | 'failed';
}

/** Each match is replaced, except for its first group. */
const secretPatterns = [
  /((?:token|secret|password|signature|credential|accesskey)[\w-]*\\?"?\s*[=:]\s*\\?"?|Bearer )[^\s"&,\\]{8,}/gi,
  /\b(A[KS]IA)[A-Z0-9]{16}\b/g,
];

export class Report {
  readonly path: string;
  readonly #steps: Step[] = [];
  readonly #secrets = ['AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN'].flatMap(
    (name) => process.env[name] ?? [],
  );

  /** Throws if the file cannot be written, before anything costs money. */
  constructor(path: string) {
    this.path = path;
    this.#save();
  }

  get passed(): boolean {
    return this.#steps.every(({ result }) => result === 'passed');
  }

  /** Hides these texts in the whole report, including the earlier steps. */
  hide(...secrets: string[]): void {
    this.#secrets.push(...secrets);
  }

  /** Adds text to the current step. */
  log(text: string): void {
    if (text.trim() !== '') this.#steps.at(-1)?.log.push(text.trimEnd());
  }

  /** Never rejects, because the steps that clean up must follow. Returns whether the step passed. */
  async step(name: string, work: () => Promise<unknown>): Promise<boolean> {
    const step: Step = { name, log: [], result: 'unfinished' };
    const startedMs = performance.now();
    this.#steps.push(step);
    try {
      await work();
      step.result = 'passed';
    } catch (error) {
      step.result = 'failed';
      this.log(`Failed: ${messageOf(error)}`);
      console.log(`Failed: ${messageOf(error)}`);
    }
    step.seconds = ((performance.now() - startedMs) / 1_000).toFixed(1);
    try {
      this.#save();
    } catch (error) {
      console.log(`The report could not be written: ${messageOf(error)}`);
    }
    return step.result === 'passed';
  }

  table(): string {
    const rows = this.#steps.map(({ name, result, seconds = '' }) => `| ${name} | ${result} | ${seconds} |`);
    return ['| Step | Result | Seconds |', '| --- | --- | --- |', ...rows].join('\n');
  }

  #save(): void {
    let text = [
      `# AWS acceptance run\n\nSkep ${version}, ${new Date().toISOString()}`,
      this.table(),
      ...this.#steps.map(({ name, log }) => `## ${name}\n\n~~~~text\n${log.join('\n')}\n~~~~`),
    ].join('\n\n');
    // Short values, such as an emulator's credentials, would hide ordinary words.
    for (const secret of this.#secrets) if (secret.length >= 12) text = text.replaceAll(secret, '[hidden]');
    for (const pattern of secretPatterns) text = text.replace(pattern, '$1[hidden]');
    writeFileSync(this.path, `${text}\n`);
  }
}
