import { createHook } from 'node:async_hooks';
import { Socket } from 'node:net';
import { exitAtSignal } from './first-process.js';

/** The timers, servers and connections that a config has started before it failed. */
export interface Leftovers extends Disposable {
  /** Ends them, and until disposal keeps the config's code from connecting, printing or ending the process. */
  end(): Promise<void>;
  /** Ends the process all the same. */
  readonly exit: (code: number) => never;
}

/** Node's names for the resources that hold a port or a connection, or run code later. Each has `close()`. */
const TYPES: ReadonlySet<string> = new Set(['Timeout', 'TCPWRAP', 'TCPSERVERWRAP', 'PIPESERVERWRAP']);
const PROCESS_EVENTS = ['SIGTERM', 'SIGINT', 'SIGHUP', 'uncaughtException', 'unhandledRejection'] as const;

/**
 * A config may boot a whole application. If another process then runs the command, this one must free that application's port, and
 * must not run its jobs too. The tracking itself changes nothing.
 */
export function trackLeftovers(): Leftovers {
  const resources: { close(): void }[] = [];
  const hook = createHook({
    init(_id, type, _trigger, resource) {
      if (TYPES.has(type)) resources.push(resource as { close(): void });
    },
  }).enable();
  const restores: (() => void)[] = [];
  const disable = <Owner extends object>(owner: Owner, method: keyof Owner): void => {
    const original = owner[method];
    restores.push(() => (owner[method] = original));
    Reflect.set(owner, method, function nothing(this: unknown): unknown {
      return this;
    });
  };
  return {
    exit: process.exit.bind(process),
    async end() {
      disable(process, 'exit');
      disable(process.stdout, 'write');
      disable(process.stderr, 'write');
      disable(Socket.prototype, 'connect');
      for (const event of PROCESS_EVENTS)
        for (const listener of process.listeners(event as NodeJS.Signals))
          if (listener !== exitAtSignal) process.off(event, listener);
      process.on('uncaughtException', () => undefined);
      hook.disable();
      for (const resource of resources) resource.close();
      // `--inspect` holds a port too.
      if (process.features.inspector) (await import('node:inspector')).close();
    },
    [Symbol.dispose]() {
      hook.disable();
      for (const restore of restores) restore();
    },
  };
}
