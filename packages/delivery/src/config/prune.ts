import type { Duration, RowTime, Size } from '@strandline/core';
import { duration, size } from '@strandline/core/schemas';
import { z } from 'zod';
import { MAX_TIMEOUT } from './validation.js';

/** Deletes settled rows of the outbox while the pipeline runs. */
export interface PruneOptions {
  /** The minimum age of a deleted row, by the server's clock. With 0, a row is deleted once every pipeline has settled it. */
  readonly keep: Duration;
  /**
   * The column with a row's creation time: timestamptz, timestamp or datetime (read as UTC), or bigint (milliseconds since
   * 1970). Use `{ id: 'uuidv7' }` or `{ id: 'ulid' }` if the primary key contains the time. Without it, the column `created_at`
   * is used, which a table may lack if `keep` is 0.
   */
  readonly createdAt?: RowTime;
  /** The interval between rounds. A round deletes every eligible row. Default 1 minute. */
  readonly every?: Duration;
  /** The most rows that one transaction deletes, up to 5,000. Default 1,000. */
  readonly chunk?: number;
  /** The target duration of one transaction. A slower one halves the next chunk, and a faster one grows it. Default 250 ms. */
  readonly longest?: Duration;
  /** The fraction of time spent deleting. Default 0.25. */
  readonly duty?: number;
  /** Pipelines that must have an offset in the store, or nothing is deleted. This protects the rows of a pipeline whose offset was lost. */
  readonly pipelines?: readonly string[];
  /** Postgres: slots of other readers, such as Debezium's, that pruning does not wait for. */
  readonly ignoreSlots?: readonly string[];
  /** MySQL and MariaDB: connection strings of replicas whose lag counts. */
  readonly replicas?: readonly string[];
  /** Pruning pauses while a replica lags by more than this time or this much log. Default: 10 s and 64 MiB. */
  readonly replicaLag?: { readonly time?: Duration; readonly bytes?: Size };
  /** Pruning pauses while more database sessions than this are active (`Threads_running` on MySQL). Default 64. */
  readonly activeSessions?: number;
}

/** Validated, with every default filled in. */
export type PruneConfig = Readonly<z.output<typeof pruneSchema>>;

const name = z.string().min(1);

const REPLICA_LAG = { time: 10_000, bytes: 64 * 1_024 * 1_024 };

export const pruneSchema = z.strictObject({
  keep: duration(
    z
      .number()
      .int()
      .min(0)
      .max(Number.MAX_SAFE_INTEGER / 2),
  ),
  createdAt: z
    .union([name, z.strictObject({ id: z.enum(['uuidv7', 'ulid']) })], {
      error: "must be the name of a column, { id: 'uuidv7' } or { id: 'ulid' }",
    })
    .nullable()
    .default(null),
  every: duration(z.number().min(100).max(MAX_TIMEOUT)).default(60_000),
  // The MySQL and MariaDB optimizers use index lookups only for lists of up to a few thousand keys.
  chunk: z.number().int().positive().max(5_000).default(1_000),
  longest: duration(z.number().min(1).max(10_000)).default(250),
  duty: z.number().min(0.001).max(1).default(0.25),
  pipelines: z.array(name).default([]),
  ignoreSlots: z.array(name).default([]),
  // These contain passwords, so error messages must not quote them.
  replicas: z.array(z.string()).default([]),
  replicaLag: z
    .strictObject({
      time: duration(z.number().min(0)).default(REPLICA_LAG.time),
      bytes: size(z.number().min(0)).default(REPLICA_LAG.bytes),
    })
    .default(REPLICA_LAG),
  activeSessions: z.number().int().positive().default(64),
});
