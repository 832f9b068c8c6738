/** Runs a shell command for each torrent. The command has no API, so it reports no figures. */
import type { ClientAdapter, Counters } from './client.ts';
import { describeExit } from './daemon.ts';

export const custom: ClientAdapter = async (setup) => ({
  async add({ torrentPath, folder }) {
    const program = await setup.programs.start({
      command: 'sh',
      args: ['-c', setup.command!],
      directory: setup.directory,
      env: {
        TORRENT: torrentPath,
        FOLDER: folder,
        HOST: setup.listen.host,
        PORT: String(setup.listen.port),
        UP_LIMIT: String(setup.upBytesPerSecond),
        DOWN_LIMIT: String(setup.downBytesPerSecond),
        SKEP_OFFLINE: '1',
      },
    });
    let counters: Counters = {};
    void program.exited.then(async ({ code }) => {
      if (code !== 0) counters = { message: await describeExit('The custom command', program) };
    });
    return { counters: async () => counters, remove: () => program.stop() };
  },
});
