/** Stores results on disk and starts the simulator's process. Only this entry point needs Node. */
export { BundleWriter, type SavedRun, writeFailure } from '../bundle/bundle-writer.ts';
export { LineFile, numbered } from '../bundle/files.ts';
export { performRun, type RunListener, runOnCluster } from '../bundle/perform-run.ts';
export { readResultsFor } from './new-question.ts';
export { ParallelRuns } from './parallel-runs.ts';
export { type SimRequest, type SimUpdate, SimWorker } from './sim-worker.ts';
export { readBundle, readResults, recordFinding, StudyFolder } from './study-folder.ts';
export { StudyService } from './study-service.ts';
export { type Archive, readPage } from './study-store.ts';
