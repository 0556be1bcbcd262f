import type { Duration } from '@strandline/core';
import { duration } from '@strandline/core/schemas';
import { z } from 'zod';

/** Options that every source has. */
export interface ReaderOptions {
  /**
   * `committed` (default): an event is delivered once other sessions can see its transaction. `logged`: it is delivered
   * immediately, so a handler that queries the database may not find the transaction's rows yet. On MySQL with
   * `gtid_mode = OFF`, `committed` needs an index on the id column and `binlog_order_commits = ON`.
   */
  readonly visibility?: 'committed' | 'logged';
  /** For a row without a key, `reject` (default) makes it undeliverable, and `unordered` gives it a strand of its own. */
  readonly nullKey?: 'reject' | 'unordered';
  /** When another process of this pipeline owns the log, `wait` (default) stands by, and `fail` throws. */
  readonly standby?: 'wait' | 'fail';
  /** Time allowed for connecting. Default 10 s. */
  readonly connectTimeout?: Duration;
  /**
   * A connection that receives nothing for this long is reopened, unless the Postgres WAL sender is seen at work, which is
   * reported as `SOURCE_WITHHOLDING`. The server ends a scan whose process is silent for this long, or for 5 s if that is longer.
   * At least 1 s. Default 30 s.
   */
  readonly silenceTimeout?: Duration;
  /** Backoff between reconnection attempts. Default: from 100 ms up to 10 s. */
  readonly reconnect?: { readonly initialDelay?: Duration; readonly maxDelay?: Duration };
}

/** The validated `ReaderOptions`, with every default filled in. */
export type ReaderConfig = Required<Pick<ReaderOptions, 'visibility' | 'nullKey' | 'standby'>> & {
  readonly connectTimeout: number;
  readonly silenceTimeout: number;
  readonly reconnect: { readonly initialDelay: number; readonly maxDelay: number };
};

/** The maximum is the longest delay that setTimeout accepts. */
const milliseconds = z.number().int().positive().max(2_147_483_647);

/** The schema fields of `ReaderOptions`, for a source to include in its own schema. */
export const readerFields = {
  visibility: z.enum(['committed', 'logged']).default('committed'),
  nullKey: z.enum(['reject', 'unordered']).default('reject'),
  standby: z.enum(['wait', 'fail']).default('wait'),
  connectTimeout: duration(milliseconds).default(10_000),
  silenceTimeout: duration(milliseconds.min(1_000)).default(30_000),
  reconnect: z
    .strictObject({
      initialDelay: duration(milliseconds).default(100),
      maxDelay: duration(milliseconds).default(10_000),
    })
    .default({ initialDelay: 100, maxDelay: 10_000 }),
};
