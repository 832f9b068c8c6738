/** The parts of the control API that store and transfer files. */
export { Gateway } from './gateway.ts';
export { Seedbox } from './seedbox.ts';
export { Uploads } from './uploads.ts';
