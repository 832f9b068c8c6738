/** Reads the JSON lines that a script prints, with the parser for programs. */
import type { MachineContext } from '../ports/service.ts';
import { ProgramOutput, type RecordListener } from './output.ts';

/** Any other line that looks wrong may just be the answer of a server, such as `{"tags":["v1"]}`. */
const meantAsEvidence = /observ|["'](sent|received)["']/i;

export class ScriptOutput {
  /** Set if the script has printed an invalid observation or message. Its later lines are lost, so it must not pass. */
  problem: string | undefined;
  readonly parser: ProgramOutput;

  /** `program` takes the lines that count. It is absent on a node that runs no program. */
  constructor({ host, emit }: Pick<MachineContext, 'host' | 'emit'>, program: RecordListener | undefined) {
    const warn = warnOnce(emit);
    const ignore = (): undefined => {
      warn('Skep ignored the JSON lines of a script. They count only on nodes that run a program.');
    };
    const withoutProgram: RecordListener = {
      onEvent: ignore,
      onTags: ignore,
      onObservation() {
        ignore();
        return true;
      },
    };
    this.parser = new ProgramOutput(host.clock, {
      ...(program ?? withoutProgram),
      onMetrics: () =>
        warn('Skep ignored the metrics that a script printed. Print them from a program, or use observe.'),
      mayDrop: (line) => !meantAsEvidence.test(line),
      onDropped: (problem) =>
        warn(
          `Skep took a line for plain output, although it looks like its own JSON. A script ${problem}.`
            .replace(/\p{C}/gu, '?')
            .toWellFormed(),
        ),
      onProblem: (problem) => {
        this.problem = `The script ${problem}.`.replace(/\p{C}/gu, '?');
        warn(
          'A script printed an invalid line, so Skep ignored its later lines. See its event script-result.',
        );
      },
    });
  }
}

/** Returns a function that adds a warning to the run. It skips repeats, which could fill the journal. */
export function warnOnce(emit: MachineContext['emit']): (message: string) => void {
  const given = new Set<string>();
  return (message) => {
    if (!given.has(message)) emit({ kind: 'node-warning', data: { message } });
    given.add(message);
  };
}
