/* A command that has loaded an env file by itself must know which variables the user's code reads, in every thread. */
import { syncBuiltinESMExports } from 'node:module';
import { BroadcastChannel, getEnvironmentData, setEnvironmentData } from 'node:worker_threads';

/** Names the environment data that reaches the threads, and the channel on which they answer. */
const NAME = 'strandline.variableReads';

export interface Unusable {
  /** These belong to another environment. */
  readonly foreign: readonly string[];
  /** These must not be read while they are unset. */
  readonly needed: readonly string[];
}

/**
 * Calls `onUnusable` when this thread, or one that loads handlers, reads such a variable. That thread then waits for the process to end.
 *
 * @returns the names that this thread has read, which grow
 */
export function watchVariables(unusable: Unusable, onUnusable: (name: string) => void): ReadonlySet<string> {
  setEnvironmentData(NAME, unusable);
  const channel = new BroadcastChannel(NAME);
  channel.addEventListener('message', (event) => {
    onUnusable(String((event as { data?: unknown }).data));
  });
  channel.unref();
  return intercept(unusable, onUnusable);
}

/** Does nothing unless the main thread watches. */
export function watchVariablesInThread(): void {
  const unusable = getEnvironmentData(NAME) as Unusable | undefined;
  if (unusable === undefined) return;
  intercept(unusable, (name) => {
    new BroadcastChannel(NAME).postMessage(name);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  });
}

function intercept({ foreign, needed }: Unusable, onUnusable: (name: string) => void): ReadonlySet<string> {
  const read = new Set<string>();
  const { env } = process;
  const isUnset = (name: string): boolean => (env[name] ?? '') + (env[`${name}_FILE`] ?? '') === '';
  process.env = new Proxy(env, {
    get(_, name): unknown {
      if (typeof name !== 'string') return Reflect.get(env, name);
      read.add(name);
      if (foreign.includes(name)) onUnusable(name);
      // A loader of env files looks at a variable just before it sets it.
      else if (needed.includes(name) && isUnset(name))
        queueMicrotask(() => {
          if (isUnset(name)) onUnusable(name);
        });
      return env[name];
    },
    // Through a proxy, an assignment would become a definition, which Node refuses here.
    set: (_, name, value) => Reflect.set(env, name, value),
    // Many libraries copy the environment. That is no use of a variable, and later uses of the copy cannot be seen, so it lacks these.
    ownKeys: () => Object.keys(env).filter((name) => !foreign.includes(name)),
  });
  // For `import { env } from 'node:process'`.
  syncBuiltinESMExports();
  return read;
}
