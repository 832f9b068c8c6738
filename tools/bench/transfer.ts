/** One seed sends a file to one leech. The time covers the leech's process from start to exit. */
import { race } from './race/race.ts';

await race({ leeches: 1, countsSeedStart: false }, 1024);
