import type {
  NewRun,
  NewStudy,
  Page,
  PageQuery,
  RunEvent,
  RunSample,
  RunView,
  ScenarioView,
  StudyAnswer,
  StudyView,
} from '@skep/contract';

/**
 * Performs studies and keeps their results. `experiments` implements this port, and `server` connects the
 * two. `studyEndpoints` describes the operations. Each one throws `StudyRefusal` to refuse a request.
 */
export interface Studies {
  /** Loads the studies and continues the unfinished ones. */
  start(): Promise<void>;
  /** Interrupts the current runs. The next start repeats them. */
  stop(): Promise<void>;
  createStudy(request: NewStudy): Promise<StudyView>;
  createRun(request: NewRun): Promise<RunView>;
  /** Oldest first. */
  studies(): StudyView[];
  /** The requests that have created the studies. Each call returns the same objects. */
  requests(): NewStudy[];
  /** The runs of one study or of all, oldest first. */
  runs(study?: string): RunView[];
  study(id: string): StudyView;
  answer(id: string): Promise<StudyAnswer>;
  scenarios(): Promise<ScenarioView[]>;
  run(id: string): Promise<RunView>;
  cancelStudy(id: string): Promise<StudyView>;
  removeStudy(id: string): Promise<void>;
  /** Resolves when the study or the run has ended, or after `waitMs`, or when `signal` aborts. */
  awaitEnd(target: { study: string } | { run: string }, waitMs: number, signal: AbortSignal): Promise<void>;
  cancelRun(id: string): Promise<RunView>;
  studyFile(id: string, file: 'report' | 'table'): Promise<string>;
  runReport(id: string): Promise<string>;
  log(run: string, slot: string): Promise<string>;
  /** The text of a file that only some bundles have, or an empty text. */
  data(run: string, file: string): Promise<string>;
  events(run: string, page: PageQuery): Promise<Page<RunEvent>>;
  /** The events so far of a run in progress. */
  liveEvents(run: string, page: PageQuery): Page<RunEvent>;
  samples(run: string, page: PageQuery): Promise<Page<RunSample>>;
}
