import { EventEmitter } from 'node:events';

export type Method = (...args: unknown[]) => unknown;
/** Returns the promise for which the call must wait, or null. It may also return a function, which receives the call's result. It may change `args`. */
type CallListener = (
  args: unknown[],
  receiver: unknown,
) => Promise<void> | ((result: unknown) => void) | null;

/** By the function that stands in for a method. */
const wrappers = new WeakMap<
  Method,
  { readonly listeners: Set<CallListener>; readonly unwrap: () => void }
>();

/** mysql2's methods with a callback return an emitter, whose `then` throws. */
function awaitable(result: unknown): unknown {
  return result instanceof EventEmitter ? undefined : result;
}

/** Replaces the method for as long as it has a listener. Returns the function that removes this one, which is idempotent. */
export function beforeCall(owner: object, name: PropertyKey, listener: CallListener): () => void {
  const original = Reflect.get(owner, name) as Method;
  const wasOwn = Object.hasOwn(owner, name);
  const { listeners, unwrap } = wrappers.get(original) ?? {
    listeners: new Set<CallListener>(),
    unwrap: () => {
      if (wasOwn) Reflect.set(owner, name, original);
      else Reflect.deleteProperty(owner, name);
    },
  };
  function wrapper(this: unknown, ...args: unknown[]): unknown {
    const observers: ((result: unknown) => void)[] = [];
    for (const each of listeners) {
      const answer = each(args, this);
      if (typeof answer === 'function') observers.push(answer);
      else if (answer !== null) return answer.then(() => awaitable(original.apply(this, args)));
    }
    const result = original.apply(this, args);
    for (const observe of observers) observe(result);
    return result;
  }
  if (!wrappers.has(original)) {
    wrappers.set(wrapper, { listeners, unwrap });
    Reflect.set(owner, name, wrapper);
    // An inherited method does not show when the application copies or prints the object.
    if (!wasOwn && Object.hasOwn(owner, name)) Reflect.defineProperty(owner, name, { enumerable: false });
  }
  listeners.add(listener);
  return () => {
    if (listeners.delete(listener) && listeners.size === 0) unwrap();
  };
}
