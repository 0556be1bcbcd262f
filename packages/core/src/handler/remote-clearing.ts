/**
 * A part of a webhook or relay, like those of `HandlerParts`. It is not public. A rebuild needs something that clears a key before the
 * key's events come again. That is the hook `onReplayStart`, or else the destination, when it sees a run id that is new for the key.
 */
export const REMOTE_CLEARING: unique symbol = Symbol.for('strandline.remoteClearing');

export interface RemoteClearing {
  /** The handler has the option `clearsOnRebuild`. */
  readonly isDeclared: boolean;
  /** What to do about a rebuild that is refused because nothing clears. */
  readonly remedy: string;
}

/** Undefined for a handler of the user's own. */
export function remoteClearingOf(handler: object | undefined): RemoteClearing | undefined {
  const parts: { readonly [REMOTE_CLEARING]?: RemoteClearing } | undefined = handler;
  return parts?.[REMOTE_CLEARING];
}

export function clearsOnRebuild(handler: object | undefined): boolean {
  return remoteClearingOf(handler)?.isDeclared === true;
}
