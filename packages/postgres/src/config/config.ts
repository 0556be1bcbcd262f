import type { Duration, Size, SourceDefaults } from '@strandline/core';
import { duration, parseConfig, size } from '@strandline/core/schemas';
import {
  mappingsOf,
  outboxesSchema,
  outboxSchema,
  type OutboxesOptions,
  readerFields,
  type OutboxTable,
  type OutboxTableOptions,
  type ReaderConfig,
  type ReaderOptions,
} from '@strandline/source-kit';
import { ConnectionError, databaseKindOf, PostgresEndpoint } from '@strandline/sql';
import { z } from 'zod';
import type pg from 'pg';
import { PostgresSourceError } from './errors.js';

/** Options of the `pg` client: host, port, user, password, database, ssl and so on. */
export type ConnectionConfig = pg.ClientConfig;

/**
 * A tableless outbox: events written with `pg_logical_emit_message(true, prefix, content)`. The content is a
 * JSON object; these name its fields.
 */
export interface OutboxMessageOptions {
  /** The prefix of the messages to read. */
  readonly prefix: string;
  /** The field of the message's JSON object that holds the id. Default `id`. */
  readonly id?: string;
  /** The field that holds the key. Default `key`. */
  readonly key?: string;
  /** The field that holds the type. Default `type`. */
  readonly type?: string;
  /** The field that holds the payload. Default `payload`. */
  readonly payload?: string;
  /** The field that holds the headers. Default `headers`. */
  readonly headers?: string;
}

/**
 * How much settled WAL is retained for bookmarks and replays. Set at least one limit. The server needs disk
 * space for twice as much, because it releases WAL in steps. A restart reads through the retained WAL before
 * it delivers events.
 */
export interface RetentionOptions {
  /**
   * The most WAL to retain, whatever its age; checked every two seconds. Without `age`, this much is retained. The server
   * needs disk space for twice as much.
   */
  readonly bytes?: Size;
  /** How long settled WAL is retained. The time restarts when the pipeline does. */
  readonly age?: Duration;
}

export interface PostgresOptions extends ReaderOptions {
  /**
   * `postgres://user:password@host:port/database`, with its TLS parameters. Give this or `connection`. It must be a direct
   * connection, not a pooler, and may list several hosts.
   */
  readonly url?: string;
  /** Options of the `pg` client, instead of `url`. */
  readonly connection?: ConnectionConfig;
  /** The outbox table and its columns. Give at least one of `outbox`, `outboxes` and `messages`. */
  readonly outbox?: OutboxTableOptions | undefined;
  /**
   * Several tables on one slot, in commit order: one mapping or a list, each for a table, a list of tables or a pattern
   * such as `tenant_*.outbox`. Their `event.id` is `schema.table:id`.
   */
  readonly outboxes?: OutboxesOptions | readonly OutboxesOptions[];
  /** Reads events that were written with `pg_logical_emit_message(true, prefix, json)`, and need no table. */
  readonly messages?: OutboxMessageOptions;
  /**
   * Where a new pipeline starts: `now` with new commits, or `snapshot` with the table's existing rows first. Without it, a new
   * pipeline begins at its set-up, or else now.
   */
  readonly start?: 'now' | 'snapshot';
  /** The replication slot. Default: the one that the pipeline has, or for a new pipeline `strandline_<pipeline>__<database>`. */
  readonly slot?: string;
  /** A publication that you manage. Without it, the pipeline uses `strandline_<pipeline>`, and adds new tables of `outboxes` to it. */
  readonly publication?: string;
  /** Whether to create the publication and the slot at the first start. Otherwise they are only checked. Default true. */
  readonly create?: boolean;
  /**
   * Accepts a publication with a row filter, when other pipelines handle the excluded rows. By default a
   * filter is rejected, because those rows would be lost. It cannot be combined with `start: 'snapshot'`.
   */
  readonly filtered?: boolean;
  /** Keeps settled WAL for bookmarks and replays. Default: none is kept. */
  readonly retention?: RetentionOptions;
}

export interface RetentionConfig {
  /** Null without a size limit. */
  readonly bytes: number | null;
  /** Milliseconds; null without an age limit. */
  readonly age: number | null;
}

export type OutboxMessages = Required<OutboxMessageOptions>;

/** Validated, with every default filled in. */
export interface PostgresConfig extends ReaderConfig {
  readonly connection: PostgresEndpoint;
  readonly outbox: OutboxTable | null;
  /** One entry for each name or pattern. */
  readonly outboxes: readonly OutboxTable[];
  readonly messages: OutboxMessages | null;
  /** Null: a new pipeline begins at its set-up, or else now. */
  readonly start: 'now' | 'snapshot' | null;
  readonly slot: string | null;
  readonly publication: string | null;
  readonly create: boolean;
  readonly filtered: boolean;
  readonly retention: RetentionConfig | null;
  /** Set for a pipeline with a SQL store. */
  readonly defaults?: SourceDefaults | undefined;
}

const outbox = outboxSchema({ name: 63, unit: 'bytes', qualifier: 'schema', columns: 1_600, keyColumns: 32 });

const messagesSchema = z.strictObject({
  prefix: z.string().min(1),
  id: z.string().min(1).default('id'),
  key: z.string().min(1).default('key'),
  type: z.string().min(1).default('type'),
  payload: z.string().min(1).default('payload'),
  headers: z.string().min(1).default('headers'),
});

const retentionSchema = z
  .strictObject({
    bytes: size(z.number().int().positive().max(Number.MAX_SAFE_INTEGER)).nullable().default(null),
    age: duration(z.number().int().positive().max(Number.MAX_SAFE_INTEGER)).nullable().default(null),
  })
  .refine(({ bytes, age }) => bytes !== null || age !== null, 'must set bytes, age or both');

const schema = z
  .strictObject({
    url: z
      .string()
      .refine(
        (url) => databaseKindOf(url) === 'postgres',
        'must look like postgres://user@host:5432/database',
      )
      .optional(),
    connection: z.custom<ConnectionConfig>((value) => typeof value === 'object' && value !== null).optional(),
    outbox: outbox.nullable().default(null),
    outboxes: outboxesSchema(outbox),
    messages: messagesSchema.nullable().default(null),
    start: z.enum(['now', 'snapshot']).nullable().default(null),
    // The server's own rule for slot names (replication slots, ReplicationSlotValidateName).
    slot: z
      .string()
      .regex(/^[a-z0-9_]{1,63}$/, 'must be 1 to 63 of a-z, 0-9 and _')
      .nullable()
      .default(null),
    publication: z.string().min(1).max(63).nullable().default(null),
    create: z.boolean().default(true),
    filtered: z.boolean().default(false),
    retention: retentionSchema.nullable().default(null),
    ...readerFields,
  })
  .refine((config) => (config.url === undefined) !== (config.connection === undefined), {
    path: ['url'],
    error: 'give either url or connection',
  })
  .refine((config) => mappingsOf(config).length > 0 || config.messages !== null, {
    path: ['outbox'],
    error: 'name the outbox table, or messages for a tableless outbox',
  })
  .refine((config) => !config.filtered || config.start !== 'snapshot', {
    path: ['start'],
    error: 'must be now with filtered: a snapshot has the rows that the filter leaves out',
  })
  .refine(
    (config) =>
      config.start === 'snapshot' || mappingsOf(config).every((one) => one.snapshotWhere === undefined),
    {
      path: ['start'],
      error: 'must be snapshot with outbox.snapshotWhere, which filters the start snapshot',
    },
  );

/** Validates the options and fills in the defaults. Throws `PG_CONFIG`, naming the field, its value and the rule. */
export function parsePostgresOptions(options: PostgresOptions): PostgresConfig {
  const parsed = parseConfig(
    'postgres',
    schema,
    options,
    (problem) => new PostgresSourceError('PG_CONFIG', problem, 'Correct the options of postgres({ … }).'),
  );
  const { url, connection, ...rest } = parsed;
  return Object.freeze({ ...rest, connection: endpointOf(connection ?? url ?? '') });
}

export function endpointOf(given: string | ConnectionConfig): PostgresEndpoint {
  try {
    return new PostgresEndpoint(given).shared();
  } catch (error) {
    if (!(error instanceof ConnectionError)) throw error;
    throw new PostgresSourceError('PG_CONFIG', `postgres.url ${error.problem}`, error.remedy);
  }
}

/** The default name of a pipeline's slot and publication. */
export function serverNameOf(pipeline: string): string {
  return `strandline_${pipeline.toLowerCase().replaceAll(/[^a-z0-9_]/g, '_')}`.slice(0, 63);
}
