/** A pool of worker processes, so that a search can use several cores. */
import { type ChildProcess, fork } from 'node:child_process';

/** Takes the place of the response if a worker exits. */
export class WorkerExited extends Error {
  constructor(code: number | null) {
    super(`the worker exited with code ${code}`);
  }
}

/**
 * Forks `jobs` workers from the path `program`, and sends them requests until `next` returns undefined.
 * Workers must send one response per request. If one exits, `onResponse` receives `WorkerExited` and a new
 * one starts.
 */
export async function runInWorkers<Request extends object, Response>(
  program: string,
  jobs: number,
  next: () => Request | undefined,
  onResponse: (request: Request, response: Response | WorkerExited) => void,
): Promise<void> {
  const work = async () => {
    let child = fork(program);
    for (let request = next(); request !== undefined; request = next()) {
      onResponse(request, await sendRequest<Response>(child, request));
      if (!child.connected) child = fork(program);
    }
    child.disconnect();
  };
  await Promise.all(Array.from({ length: jobs }, work));
}

function sendRequest<Response>(child: ChildProcess, request: object): Promise<Response | WorkerExited> {
  return new Promise((resolve) => {
    const onExit = (code: number | null) => {
      child.off('message', onMessage);
      resolve(new WorkerExited(code));
    };
    const onMessage = (response: unknown) => {
      child.off('exit', onExit);
      resolve(response as Response);
    };
    child.once('message', onMessage);
    child.once('exit', onExit);
    child.send(request);
  });
}
