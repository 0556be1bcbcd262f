import type { LogReaderRequest } from './log-reader.js';
import type { OffsetSeed } from '../offsets/offset.js';

/**
 * The database in a source's URL, on a server whose databases share one log. A table name such as `shop.outbox` reaches the same
 * table whichever database the URL names, so the URL alone does not keep two environments apart.
 */
export interface UrlDatabase {
  /** Empty if the URL names none. */
  readonly name: string;
  /** The configured outbox, if it lies in another database; otherwise null. */
  readonly foreignTable: string | null;
  /** Called only if there is a `foreignTable`. Changes nothing. */
  inspect(request: Pick<LogReaderRequest, 'pipeline' | 'signal'>): Promise<UrlDatabaseFacts>;
  /** Whether this user still sees the outbox that a position was saved for, on the server that it was saved on or its replica. */
  seesOutboxOf(saved: OffsetSeed, signal: AbortSignal): Promise<boolean>;
}

export interface UrlDatabaseFacts {
  /** Whether it has a table of the outbox's name that the source does not read. Null if the server does not tell this user. */
  readonly hasOwnTable: boolean | null;
  /** The outbox's database, if the server shows that the pipeline has run with a URL of that one, and never with this one. */
  readonly startedWith?: string | undefined;
}
