/** Stores results on disk. Only this entry point needs Node. */
export { BundleWriter, type SavedRun, writeFailure } from './bundle-writer.ts';
export { LineFile, ResultsError } from './files.ts';
export { readBundle, readResults, StudyFolder } from './study-folder.ts';
export { StudyService } from './study-service.ts';
export type { Archive } from './study-store.ts';
