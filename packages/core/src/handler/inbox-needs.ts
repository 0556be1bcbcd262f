/** A part of a handler, like those of `HandlerParts`, through which `setup` finds its inboxes. It is not public. */
export const INBOX_NEEDS: unique symbol = Symbol.for('strandline.inboxNeeds');

/** What an administrator must do for one inbox. */
export interface InboxNeeds {
  /** As `IdentifiedDatabase.place`, for the inbox's client. */
  readonly place: string;
  /** The statements that create the table and grant it to the client's user. They can be repeated. */
  readonly statements: readonly string[];
  /** False if the inbox works without them. */
  readonly areNeeded: boolean;
}

/** Undefined for a handler without an inbox. */
export function inboxNeedsOf(handler: object): Promise<readonly InboxNeeds[]> | undefined {
  return (handler as { [INBOX_NEEDS]?(): Promise<readonly InboxNeeds[]> })[INBOX_NEEDS]?.();
}
