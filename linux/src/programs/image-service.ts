/** The client of skep-images.py. */
import { createConnection } from 'node:net';
import { text } from 'node:stream/consumers';
import type { ImageService } from './programs.ts';

export function imageService(path: string): ImageService {
  async function ask(request: object, signal?: AbortSignal): Promise<string> {
    const socket = createConnection({ path, ...(signal && { signal }) });
    socket.write(`${JSON.stringify(request)}\n`);
    const answer = await text(socket);
    const { result, error = 'The instance’s service for images has not answered.' } = JSON.parse(
      answer || '{}',
    );
    if (result === undefined) throw new Error(error);
    return result;
  }
  return {
    prepare: (request, signal) => ask({ action: 'prepare', ...request }, signal),
    identify: (image) => ask({ action: 'identify', image }),
    use: async () => {
      await ask({ action: 'use' });
    },
  };
}
