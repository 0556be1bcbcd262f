/**
 * While a pipeline in this thread replays events, it keeps a set of functions under this name of `globalThis`. This package may be
 * installed apart from that pipeline, and in another version, so the name and the value must not change.
 */
const LISTENERS: unique symbol = Symbol.for('strandline.writeListeners');

/** Lets a replay warn that its handler writes events, or refuse that by throwing. It tells the handler from other callers by the async context. */
export function announceWrite(): void {
  for (const listener of (globalThis as { [LISTENERS]?: Iterable<() => void> })[LISTENERS] ?? []) listener();
}
