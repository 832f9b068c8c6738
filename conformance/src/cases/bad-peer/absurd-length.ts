// A real client had this bug: transmission/transmission#9082

import { encodePieceHeader } from '@skep/p2p-core/wire';
import type { Case } from '../../case.ts';
import { MIB } from '../../client.ts';

export const badPeerAbsurdLength: Case = {
  id: 'bad-peer/absurd-length',
  level: 'robustness',
  source: 'BEP 3, peer protocol',
  expected: 'The client does not keep a message in memory that claims to have 2 GiB.',
  hint: 'Check the length prefix before you allocate or read. No valid message here exceeds 1 MiB.',
  async run(session) {
    await session.seed({ answer() {} });
    await session.start();
    await session.evidence(() => session.wires[0]?.all('request')[0], 'The client requested no block.');
    const [wire, before] = [session.wires[0]!, session.client.memoryBytes];
    const header = encodePieceHeader({ ...wire.all('request')[0]!, length: 2 ** 31 - 10 });
    wire.sendBytes(header, 'the header of a piece message of 2 GiB, and then up to 128 MiB');
    let sentMib = 0;
    wire.later(async () => {
      while (sentMib < 128 && !wire.isClosed) {
        if (wire.connection.queuedBytes > MIB) await wire.sleep(5);
        else wire.connection.send(new Uint8Array(MIB).fill(++sentMib));
      }
    });
    let grownMib = 0;
    const isOver = () => {
      if (sentMib > 64) grownMib = Math.round((session.client.memoryBytes - before) / MIB);
      if (grownMib > 64) session.fail(`The client's memory grew by ${grownMib} MiB.`);
      return wire.isClosed || sentMib === 128;
    };
    if (!(await session.within(isOver, session.watchMs))) {
      // From now on, a closed connection may mean only that a timeout of the client has expired.
      await session.within(isOver);
      if (sentMib < 128)
        session.inconclusive(`The client took only ${sentMib} MiB, and did not reject the message.`);
    }
    if (sentMib > 64 && before === 0) session.inconclusive('The check can measure memory only on Linux.');
  },
};
