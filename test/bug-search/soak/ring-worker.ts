/** Worker process for `npm run soak -- ring`. Simulates one ring per request. */
import { falseVerdicts, type LongRunOptions } from '@skep/p2p-core/ring/testing';

if (import.meta.main)
  process.on('message', (request: LongRunOptions) => process.send?.(falseVerdicts(request)));
