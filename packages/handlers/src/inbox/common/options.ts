import type { Duration } from '@strandline/core';
import { duration, parseConfig } from '@strandline/core/schemas';
import { z } from 'zod';
import { configError } from './errors.js';

export interface InboxOptions {
  /**
   * The name under which events are recorded: 1 to 50 characters of a-z, 0-9, - and _. Two inboxes of one pipeline need different
   * names. Without one, events are recorded under the name of the pipeline, or of a replay to another handler.
   */
  readonly name?: string;
  /**
   * A table name or `schema.table` (MySQL: `database.table`), case-sensitive. Pipelines can share it. An ORM's inbox creates a
   * table without a schema in Strandline's own schema. Default `strandline_inbox`.
   */
  readonly table?: string;
  /** Whether to create a missing table on first use. Otherwise `INBOX_SCHEMA` contains the DDL. Default true. */
  readonly create?: boolean;
  /**
   * A record is deleted once the saved offset is this far past it: from one second to one year. Default one day. It must
   * exceed the longest time that a process can be suspended with handlers in flight, and ten times the clock difference between the
   * two databases. A replay reaches back only as far as the records do.
   */
  readonly keep?: Duration;
  /**
   * Whether the inbox checks that its database still has its earlier effects, and follows its address to another server. Default
   * true. Turn it off for a cluster with several writable nodes behind one address.
   */
  readonly detectFailover?: boolean;
  /**
   * The size of an ORM's pool. The inbox uses all connections but one. Default: what the ORM reports, and 10 for Prisma,
   * Kysely and an adapter, which report nothing.
   */
  readonly connections?: number;
  /**
   * Whether events that are already waiting run one after another in one transaction, which is faster. Their effects
   * then share its settings, locks and snapshot, and a failure makes the others run again. Not for `batchInbox`. Default false.
   */
  readonly shareTransactions?: boolean;
  /**
   * Whether several environments of the pipeline, such as regions, apply their effects to this database on purpose. Each further
   * one then keeps its own records. Otherwise it stops with `INBOX_ENVIRONMENT`. Default false.
   */
  readonly severalEnvironments?: boolean;
}

export interface TableName {
  /** The Postgres schema or MySQL database; null for the connection's default. */
  readonly schema: string | null;
  readonly name: string;
}

/** Validated, with every default filled in. */
export interface ValidOptions {
  readonly name: string | null;
  readonly table: TableName;
  readonly create: boolean;
  readonly keep: number;
  readonly detectFailover: boolean;
  readonly connections?: number | undefined;
  readonly shareTransactions: boolean;
  readonly severalEnvironments: boolean;
}

/** Postgres truncates names at 63 bytes, and the index's name is longer than the table's. */
const PART = '[^.\\0]{1,50}';
/** The longest name of a MySQL database. */
const SCHEMA = '[^.\\0]{1,64}';
const DAY = 86_400_000;
export const DEFAULT_KEEP = DAY;
export const SHORTEST_KEEP = 1_000;

const schema = z.strictObject({
  name: z
    .string()
    .regex(/^[a-z0-9][a-z0-9_-]{0,49}$/, 'must be 1 to 50 characters of a-z, 0-9, - and _')
    .nullable()
    .default(null),
  table: z
    .string()
    .regex(
      new RegExp(`^(${SCHEMA}\\.)?${PART}$`),
      'must be the name of a table of up to 50 characters, or schema.table',
    )
    .default('strandline_inbox'),
  create: z.boolean().default(true),
  keep: duration(
    z
      .number()
      .int()
      .min(SHORTEST_KEEP, 'must be at least 1000 ms')
      .max(366 * DAY, 'must be at most one year'),
  ).default(DEFAULT_KEEP),
  detectFailover: z.boolean().default(true),
  connections: z.number().int().min(1).optional(),
  shareTransactions: z.boolean().default(false),
  severalEnvironments: z.boolean().default(false),
});

/** @throws InboxError `INBOX_CONFIG`, which names the field, the value and the rule. */
export function validate(options: InboxOptions): ValidOptions {
  const parsed = parseConfig('inbox', schema, options, configError);
  const { table, ...rest } = parsed;
  const dot = table.indexOf('.');
  return Object.freeze({
    ...rest,
    table: { schema: dot < 0 ? null : table.slice(0, dot), name: table.slice(dot + 1) },
  });
}
