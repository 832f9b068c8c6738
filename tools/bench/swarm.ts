/** One seed sends a file to eight leeches, which find each other through a tracker and exit when they are done. */
import { race } from './race/race.ts';

await race({ leeches: 8, countsSeedStart: true }, 256);
