import { beforeCall } from './before-call.js';
import { fieldsOf } from './members.js';

/*
 * Tells whether an effect has sent anything through its transaction. A proxy around `tx` would give the effect another object, and
 * would miss a service that takes the transaction from its async context. So a watch looks beneath `tx`. If the members that it
 * needs are not there, the transaction counts as used.
 */

/** Ends the watch, and returns whether the transaction was used meanwhile. */
export type UseWatch = () => boolean;

export const UNKNOWN: UseWatch = () => true;

/** @param client a connection of pg or mysql2. Both have their socket in the private member `stream`. */
export function watchSocket(client: unknown): UseWatch {
  const socket = fieldsOf(fieldsOf(fieldsOf(client)['connection'] ?? client)['stream']);
  return watchCount(() => socket['bytesWritten']);
}

export function watchCount(count: () => unknown): UseWatch {
  const before = count();
  return typeof before === 'number' ? () => count() !== before : UNKNOWN;
}

export function watchCalls(
  owner: unknown,
  methods: readonly string[],
  matches?: (args: readonly unknown[]) => boolean,
): UseWatch {
  const fields = fieldsOf(owner);
  if (!Object.isExtensible(fields) || methods.some((name) => typeof fields[name] !== 'function'))
    return UNKNOWN;
  let isUsed = false;
  const removals = methods.map((name) =>
    beforeCall(fields, name, (args) => {
      isUsed ||= matches?.(args) ?? true;
      return null;
    }),
  );
  return () => {
    for (const remove of removals) remove();
    return isUsed;
  };
}

/** By transaction: interrupts its watch, and returns the function that resumes it. */
const pauses = new WeakMap<object, () => () => void>();

/** Lets `unwatched` interrupt the watch that `start` makes. */
export function pausable(tx: object, start: () => UseWatch): UseWatch {
  let watch: UseWatch | null = start();
  let isUsed = false;
  const end = (): boolean => {
    if (watch?.() === true) isUsed = true;
    watch = null;
    return isUsed;
  };
  const pause = (): (() => void) => {
    end();
    return () => void (watch = pauses.get(tx) === pause ? start() : null);
  };
  pauses.set(tx, pause);
  return () => {
    if (pauses.get(tx) === pause) pauses.delete(tx);
    return end();
  };
}

/** For a statement of the inbox during an effect. */
export function unwatched(tx: unknown, send: () => Promise<unknown>): Promise<unknown> {
  const resume = pauses.get(Object(tx) as object)?.();
  return send().finally(resume);
}
