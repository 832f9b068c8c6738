/** The parts of the control API that store and transfer files. */
export type { UploadArchive } from '../ports/upload-archive.ts';
export { Gateway } from './gateway.ts';
export { Seedbox } from './seedbox.ts';
export { Uploads } from './uploads.ts';
