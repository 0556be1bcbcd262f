import { once } from 'node:events';
import { connect } from 'node:net';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { firstThatApplies } from '../origins/choose.js';
import { LocalProcess } from '../origins/local-process.js';
import { ServerHandle, startServer } from '../origins/server-handle.js';
import { freePort } from '../process/free-port.js';
import { createRunDirectory, removeRunDirectory } from '../process/run-directory.js';
import { commandAs, unprivilegedIdentity, writePrivateFile, type Program } from '../process/unprivileged.js';

/** A message broker or an emulator of one, on 127.0.0.1. */
export interface LocalBroker extends AsyncDisposable {
  /** With the login, if there is one. */
  readonly url: string;
  /** SIGKILL to all its processes; resolves when they are gone. */
  kill(): Promise<void>;
  /** Starts a killed broker on the same port and data; resolves when it answers. */
  start(): Promise<void>;
}

/** How to start one instance. */
export interface BrokerLaunch {
  readonly url: string;
  readonly program: Program;
  readonly env?: Readonly<Record<string, string>>;
  /** Files to write into the data directory, which is the working directory. */
  readonly files?: Readonly<Record<string, string>>;
}

/** Downloads a broker, or finds it in the cache. Throws `SERVER_UNAVAILABLE`. */
export function locate<T>(server: string, remedy: string, launch: () => Promise<T>): Promise<T> {
  return firstThatApplies({ server, ways: [{ origin: 'local', launch }], only: undefined, remedy });
}

/**
 * @param probe a command that ends at once, and fails for a user who cannot run the broker
 * @throws ServerError `SERVER_START_FAILED` with the log
 */
export function startBroker(
  name: string,
  probe: Program,
  describe: (port: number, data: string) => BrokerLaunch | Promise<BrokerLaunch>,
): Promise<LocalBroker> {
  return startServer(async () => {
    const directory = await createRunDirectory(name.toLowerCase());
    try {
      const data = path.join(directory, 'data');
      const identity = await unprivilegedIdentity(data, probe);
      const port = await freePort();
      const { url, program, env = {}, files = {} } = await describe(port, data);
      for (const [file, text] of Object.entries(files))
        await writePrivateFile(identity, path.join(data, file), text);
      const spec = {
        directory,
        logFile: path.join(directory, 'server.log'),
        command: { ...commandAs(identity, program, data), env: { HOME: data, ...env } },
        // The data is discarded, so go straight to the deadline, at which child processes are killed too.
        stopSignal: 'SIGCONT',
        stopDeadlineMs: 0,
      } as const;
      const handle = new ServerHandle(name, await LocalProcess.launch(spec, port, data), () => accepts(port));
      return {
        url,
        handle,
        kill: () => handle.kill().then(() => untilClosed(port)),
        start: () => handle.start(),
        [Symbol.asyncDispose]: () => handle.close(),
      };
    } catch (error) {
      await removeRunDirectory(directory);
      throw error;
    }
  }, false);
}

/** Each of these brokers opens its port last. */
async function accepts(port: number): Promise<void> {
  const socket = connect(port, '127.0.0.1');
  try {
    await once(socket, 'connect');
  } finally {
    socket.destroy();
  }
}

/** A process with threads keeps its sockets for a moment after it has left the process table. */
async function untilClosed(port: number): Promise<void> {
  const isOpen = (): Promise<boolean> =>
    accepts(port).then(
      () => true,
      () => false,
    );
  while (await isOpen()) await delay(10);
}
