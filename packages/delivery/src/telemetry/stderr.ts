// The entry `@strandline/delivery/stderr`. The command loads it before anything else, so it imports no library.
import { writeSync } from 'node:fs';
import { hostname } from 'node:os';
import { LineQueue, MAX_WAITING } from './line-queue.js';

const STDERR = 2;
const SHARED: unique symbol = Symbol.for('strandline.stderr');
const PINO_WARN = 40;

/** What copies of the package from different releases may expect of each other's queue. */
export type StderrQueue = Pick<LineQueue, 'write' | 'dropped' | 'format'>;

/**
 * The queue in front of stderr. A process has one, even if it loads the package twice, as it does under Yarn's Plug'n'Play:
 * two would cut into each other's lines.
 */
export function stderrQueue(): StderrQueue {
  return ((globalThis as { [SHARED]?: StderrQueue })[SHARED] ??= createQueue());
}

function createQueue(): LineQueue {
  const queue = new LineQueue({
    write: (bytes) =>
      Object.hasOwn(process.stderr, 'write') ? writeToHost(bytes) : writeWithoutBlocking(bytes),
    sleep: (milliseconds) => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds),
    notice(dropped) {
      const origin = { time: Date.now(), pid: process.pid, hostname: hostname(), name: 'strandline' };
      const msg = 'dropped log lines, because stderr was full or not read';
      return `${JSON.stringify({ level: PINO_WARN, ...origin, dropped, msg })}\n`;
    },
  });
  process.on('exit', () => {
    queue.drain();
  });
  return queue;
}

/** For a host that collects logs by replacing `process.stderr.write`, as PM2 does in cluster mode. It may pass them on. */
function writeToHost(bytes: Buffer): number {
  const { stderr } = process;
  if (stderr.writableLength > MAX_WAITING)
    throw Object.assign(new Error('stderr is full'), { code: 'EAGAIN' });
  stderr.write(bytes.toString(), 'utf8', (error) => {
    // The stream emits the error next, which would end the process.
    if (error && stderr.listenerCount('error') === 0) stderr.once('error', () => undefined);
  });
  return bytes.length;
}

interface StdioStream {
  readonly isTTY?: boolean;
  /** Node has no public way to set the mode. A file has no handle, and neither has the stream of a worker thread. */
  readonly _handle?: { setBlocking?(isBlocking: boolean): unknown } | null;
}

/**
 * Node makes a pipe non-blocking once, but the mode is shared with other processes: starting a child that inherits stderr
 * resets it. So it is set for each write. A terminal, which Ctrl-S or a stalled connection stops, gets its blocking mode
 * back, because `console` relies on it. Windows has no such mode.
 */
function writeWithoutBlocking(bytes: Buffer): number {
  if (process.platform === 'win32') return writeSync(STDERR, bytes);
  const { _handle: handle, isTTY } = process.stderr as StdioStream;
  handle?.setBlocking?.(false);
  try {
    return writeSync(STDERR, bytes);
  } finally {
    if (isTTY === true) handle?.setBlocking?.(true);
  }
}
