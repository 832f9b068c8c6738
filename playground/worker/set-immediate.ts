/**
 * `setImmediate` for browsers. The simulator calls it after each event, so that promises can settle. One message
 * for each call would be slow. But a browser also settles promises between the listeners of one message.
 */
const LISTENER_COUNT = 256;
const { port1, port2 } = new MessageChannel();
const queue: (() => void)[] = [];
let isPosted = false;

function post(): void {
  isPosted = queue.length > 0;
  if (isPosted) port2.postMessage(0);
}

for (let count = 0; count < LISTENER_COUNT; count++)
  port1.addEventListener('message', () => queue.shift()?.());
port1.addEventListener('message', post);
port1.start();

export function setImmediate(callback: () => void): void {
  queue.push(callback);
  if (!isPosted) post();
}
