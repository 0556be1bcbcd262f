import { AsyncResource } from 'node:async_hooks';

/** The part of OpenTelemetry's registered context manager that is used here. Its API is an optional peer. */
interface ContextManager {
  active(): { deleteValue(key: symbol): unknown };
  with<T>(context: unknown, call: () => T): T;
}

const OPEN_TELEMETRY = Symbol.for('opentelemetry.js.api.1');
const SPAN = Symbol.for('OpenTelemetry Context Key SPAN');
const RESOURCE = 'Strandline';

/**
 * The async context that calls of user code begin in. Without it, a call would have the context of whatever woke it, which is
 * usually the end of another key's call, and would see the tenant that this one has stored with `enterWith`.
 */
export class CallOrigin {
  #start: AsyncResource | null = null;

  /** Makes the current context the origin, without its span: that would be the parent of every later event. */
  capture(): this {
    const manager = (globalThis as { [OPEN_TELEMETRY]?: { context?: ContextManager } })[OPEN_TELEMETRY]
      ?.context;
    const create = (): AsyncResource => new AsyncResource(RESOURCE);
    this.#start = manager === undefined ? create() : manager.with(manager.active().deleteValue(SPAN), create);
    return this;
  }

  /** A replay or repair of a pipeline that was not started has the context of its own start. */
  orCurrent(): CallOrigin {
    return this.#start === null ? new CallOrigin().capture() : this;
  }

  run<T>(call: () => T): T {
    return this.#start === null
      ? inOwnContext(call)
      : this.#start.runInAsyncScope(inOwnContext<T>, null, call);
  }
}

/** Makes a call in a copy of the current context. With `--no-async-context-frame`, `enterWith` writes to the resource, so each call needs its own. */
export function inOwnContext<T>(call: () => T): T {
  return new AsyncResource(RESOURCE).runInAsyncScope(call);
}
