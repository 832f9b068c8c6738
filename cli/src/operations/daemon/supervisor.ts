/**
 * Restarts the local control API after a crash. `skep up` starts this process with the state directory as its
 * argument. It exits when the control API is stopped on purpose.
 */
import { createNodeHost } from '@skep/host/node';
import { superviseDaemon } from './daemon.ts';

const [directory = ''] = process.argv.slice(2);
await superviseDaemon(directory, createNodeHost().clock, new AbortController().signal);
process.exit();
