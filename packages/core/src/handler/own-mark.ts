/**
 * Attaches a value to one of Strandline's own handlers. A user's proxy around the handler shows the same properties, but may do
 * anything with its events, so the value is stored with the function that it belongs to.
 */
export function setOwnMark(handler: object, mark: symbol, value: unknown): void {
  Object.defineProperty(handler, mark, { value: [handler, value] });
}

/** Undefined unless `setOwnMark` was given this very function. */
export function getOwnMark(handler: object | undefined, mark: symbol): unknown {
  const [owner, value] = (Reflect.get(handler ?? {}, mark) ?? []) as readonly unknown[];
  return owner === handler ? value : undefined;
}
