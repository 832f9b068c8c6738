/** The type of a case, and the function that runs one. */

import { createNodeHost } from '@skep/host/node';
import type { Verdict } from './session.ts';
import { Ending, Session, type Settings } from './session.ts';
import { Torrent, type TorrentOptions, utf8 } from './torrent.ts';

export interface Case {
  /** `group/name`, which is also the path of the case's file. */
  readonly id: string;
  /**
   * - `MUST`: a BEP states the rule, and a client that breaks it fails with correct peers or keeps wrong data.
   * - `SHOULD`: a BEP describes the behaviour, but downloads work without it.
   * - `robustness`: no BEP covers the situation, but real swarms contain it.
   */
  readonly level: 'MUST' | 'SHOULD' | 'robustness';
  /** The BEP and its section. For robustness, the section that the situation concerns. */
  readonly source: string;
  readonly expected: string;
  /** The usual cause of a failure. The report calls it a possibility. */
  readonly hint: string;
  /** The cases that must pass first, because this one uses their features. @default the first case */
  readonly after?: readonly Case[];
  /** `root` is the case's own temporary folder. */
  readonly torrent?: TorrentOptions | ((root: string) => TorrentOptions);
  /** Resolves only with evidence that the client met the situation and did the right thing. Silence is none. */
  run(session: Session): Promise<void>;
}

export interface Outcome {
  readonly verdict: Verdict;
  /** Empty if the case passed. */
  readonly happened: string;
  /** Replaces the case's hint. */
  readonly hint?: string;
  /**
   * The last lines of the exchange and of the client's output. They are empty if the case passed or was skipped,
   * or if it is unsupported and the client did not end with an error.
   */
  readonly exchange: readonly string[];
  readonly output: readonly string[];
  /** Set if the client needs compact peer lists without asking for them. Later cases then send those. */
  readonly needsCompact?: true;
}

export interface Job extends Settings {
  /** An absolute path. The case creates this folder, and leaves `exchange.log` and `output.log` in it. */
  readonly root: string;
  /** The client's `$PORT`. */
  readonly port: number;
  /** From the outcome of an earlier case. */
  readonly needsCompact?: boolean;
}

const EXCHANGE_LINES = 14;
const OUTPUT_LINES = 8;

/** Runs one case in this process. No process of the client is left when it settles. Rejects if `signal` aborts. */
export async function runCase({ torrent, run }: Case, job: Job, signal: AbortSignal): Promise<Outcome> {
  const host = createNodeHost();
  const options = typeof torrent === 'function' ? torrent(job.root) : torrent;
  const session = new Session(host, new Torrent(options), job, signal);
  session.tracker.defaultsToCompact = job.needsCompact ?? false;
  const outcome = { happened: '', exchange: [], output: [] };
  try {
    await run(session);
    // A crash or a wrong message may have come after the case's last wait.
    await session.within(() => true);
    session.checkSituation();
    return {
      ...outcome,
      verdict: 'passed',
      ...(session.tracker.defaultsToCompact && { needsCompact: true }),
    };
  } catch (error) {
    if (!(error instanceof Ending)) throw error;
    const { verdict, message, hint } = error;
    if (verdict === 'skipped') return { ...outcome, verdict, happened: message };
    const { hasFailed, ending } = session.client;
    if (verdict === 'unsupported' && !hasFailed) return { ...outcome, verdict, happened: message };
    // An exit with an error may be a crash, and the real cause of what the case saw. So no verdict may hide it.
    const hidesExit = hasFailed && !message.includes(ending) && !message.includes('crashed');
    const withoutColours = session.client.output.replace(/\p{Cc}\[[\d;]*[A-Za-z]/gu, '');
    const output = withoutColours
      .split(/\s*[\r\n]+/)
      .filter((line, at, all) => line !== '' && line !== all[at - 1]);
    return {
      verdict,
      happened: hidesExit ? `${message} The client ${ending}.` : message,
      ...(hint && { hint }),
      exchange: session.exchange.excerpt(EXCHANGE_LINES),
      output: output.slice(-OUTPUT_LINES),
    };
  } finally {
    const logs = { exchange: `${session.exchange.lines.join('\n')}\n`, output: session.client?.output ?? '' };
    await session.client?.kill();
    for (const [name, text] of Object.entries(logs))
      await host.files.writeAtomic(`${job.root}/${name}.log`, utf8(text));
    await host.close();
  }
}
