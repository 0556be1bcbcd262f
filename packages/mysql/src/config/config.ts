import type { SourceDefaults } from '@strandline/core';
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
import { ConnectionError, databaseKindOf, MysqlEndpoint } from '@strandline/sql';
import type { ConnectionOptions } from 'mysql2';
import { parseConfig } from '@strandline/core/schemas';
import { z } from 'zod';
import { MysqlSourceError } from './errors.js';

/** The options of `mysql()`. Give `outbox`, `outboxes` or both. */
export interface MysqlSourceOptions extends ReaderOptions {
  /** `mysql://user:password@host:port/database`, with its TLS parameters. Give this or `connection`. */
  readonly url?: string;
  /** mysql2 connection options, instead of `url`. */
  readonly connection?: ConnectionOptions;
  /** The outbox table and its columns. Give this, `outboxes` or both. */
  readonly outbox?: OutboxTableOptions | undefined;
  /**
   * Several tables on one binlog connection, in commit order: one mapping or a list, each for a table, a list of tables
   * or a pattern such as `tenant_*.outbox`. Their `event.id` is `database.table:id`.
   */
  readonly outboxes?: OutboxesOptions | readonly OutboxesOptions[];
  /**
   * Where a pipeline without a saved offset starts: at the end of the binlog (`now`), at its beginning (`earliest`), or
   * with the rows in the table and then the binlog (`snapshot`). Without it such a pipeline does not start, because a
   * lost offset looks like a first run, and starting from now would skip events. Prefer `firstStart`, which is safe to
   * leave in the config.
   */
  readonly start?: 'now' | 'earliest' | 'snapshot';
  /**
   * Like `start`, but it applies only once: the start is recorded in the table `strandline_starts`, and
   * from then on a missing offset is an error (`MYSQL_OFFSET_MISSING`). `start` overrides it. Without either, a new pipeline
   * begins at its set-up, or else now.
   */
  readonly firstStart?: 'now' | 'earliest' | 'snapshot';
  /**
   * `true` folds case, accents and trailing spaces in `event.key`, so that spellings which a case-insensitive collation
   * treats as one key are handled in order. `false` keeps the exact text. Without it, the text is kept too, but such a
   * collation stops the pipeline before one spelling can overtake another. Change it only while no key is parked or held.
   */
  readonly foldKeys?: boolean;
  /** The replica id of this reader. Default: derived from the pipeline's name. */
  readonly serverId?: number;
  /**
   * `full` (default) requires binlog_row_metadata = FULL, which puts column names in the binlog. `minimal` reads them from the
   * current table definition, and checks it against each table map. Altering the table can then stop the pipeline, and
   * `outboxes` cannot be used.
   */
  readonly metadata?: 'full' | 'minimal';
  /**
   * The rows of an XA transaction that is prepared when the pipeline first starts precede the start position, even if it
   * commits later. `refuse` (default) does not start with `now` or `snapshot` while such a transaction exists, or while
   * the user may not list them (`xa_recover_admin` on MySQL). `ignore` skips the check, for servers that do not use XA.
   */
  readonly undecidedXa?: 'refuse' | 'ignore';
}

/** The options of a source that has an `outbox`. */
export interface MysqlOptions extends MysqlSourceOptions {
  readonly outbox: OutboxTableOptions;
}

export interface MysqlOutbox extends OutboxTable {
  readonly foldKeys?: boolean | undefined;
}

/** Validated, with every default filled in. */
export interface MysqlConfig extends ReaderConfig {
  readonly connection: MysqlEndpoint;
  readonly outbox: MysqlOutbox | null;
  /** One entry for each name or pattern. */
  readonly outboxes: readonly MysqlOutbox[];
  /** Null: a pipeline without an offset does not start, unless `firstStart` applies. */
  readonly start: 'now' | 'earliest' | 'snapshot' | null;
  readonly firstStart?: MysqlOptions['firstStart'];
  readonly serverId: number | null;
  readonly metadata: 'full' | 'minimal';
  readonly undecidedXa: 'refuse' | 'ignore';
  /** Set if reading stops where the outbox was dropped. Otherwise it goes on, since the log lacks no event there. Not an option. */
  readonly stopsAtDrop?: DropStop | undefined;
  /** Set for a pipeline with a SQL store. */
  readonly defaults?: SourceDefaults;
}

export interface DropStop {
  readonly pipeline: string;
  /** The pipeline starts at the oldest binlog. A reset would lead it to the same drop again, so an operator can accept the drop. */
  readonly isDoubt: boolean;
}

/** For a pipeline with a SQL store. */
export function withDefaults(config: MysqlConfig, defaults: SourceDefaults): MysqlConfig {
  const { start, firstStart = 'now' } = config;
  return {
    ...config,
    defaults,
    ...(start === null && { firstStart }),
    stopsAtDrop: { pipeline: defaults.pipeline, isDoubt: (start ?? firstStart) === 'earliest' },
  };
}

const outbox = outboxSchema({
  name: 64,
  unit: 'characters',
  qualifier: 'database',
  columns: 4_096,
  // The maximum number of columns in an index.
  keyColumns: 16,
});

const schema = z
  .strictObject({
    url: z
      .string()
      .refine((url) => databaseKindOf(url) === 'mysql', 'must look like mysql://user@host:3306/database')
      .optional(),
    connection: z
      .custom<ConnectionOptions>((value) => typeof value === 'object' && value !== null)
      .optional(),
    outbox: outbox.nullable().default(null),
    outboxes: outboxesSchema(outbox),
    start: z.enum(['now', 'earliest', 'snapshot']).nullable().default(null),
    firstStart: z.enum(['now', 'earliest', 'snapshot']).optional(),
    foldKeys: z.boolean().optional(),
    serverId: z.number().int().min(1).max(0xffff_ffff).nullable().default(null),
    metadata: z.enum(['full', 'minimal']).default('full'),
    undecidedXa: z.enum(['refuse', 'ignore']).default('refuse'),
    ...readerFields,
  })
  .refine((config) => (config.url === undefined) !== (config.connection === undefined), {
    path: ['url'],
    error: 'give either url or connection',
  })
  .refine((config) => mappingsOf(config).length > 0, {
    path: ['outbox'],
    error: 'name the outbox table, or several in outboxes',
  })
  .refine(({ outboxes, metadata }) => outboxes.length === 0 || metadata === 'full', {
    path: ['metadata'],
    error:
      'must be full with outboxes: set binlog_row_metadata = FULL, so that the log names the columns of each table',
  })
  .refine(
    (config) =>
      [config.start, config.firstStart].includes('snapshot') ||
      mappingsOf(config).every(({ snapshotWhere }) => snapshotWhere === undefined),
    {
      path: ['firstStart'],
      error: 'must be snapshot with outbox.snapshotWhere, which filters the start snapshot',
    },
  );

/** Validates the options and fills in the defaults; throws `MYSQL_CONFIG` with field, value and rule. */
export function parseMysqlOptions(options: MysqlSourceOptions): MysqlConfig {
  const parsed = parseConfig(
    'mysql',
    schema,
    options,
    (problem) => new MysqlSourceError('MYSQL_CONFIG', problem, 'Correct the options of mysql({ … }).'),
  );
  const { url, connection, foldKeys, ...rest } = parsed;
  return Object.freeze({
    ...rest,
    outbox: rest.outbox && { ...rest.outbox, foldKeys },
    outboxes: rest.outboxes.map((mapping) => ({ ...mapping, foldKeys })),
    connection: endpointOf(connection ?? url ?? ''),
  });
}

/** Throws `MYSQL_CONFIG`, without the URL in the message. */
export function endpointOf(given: string | ConnectionOptions): MysqlEndpoint {
  try {
    return new MysqlEndpoint(given).shared();
  } catch (error) {
    if (!(error instanceof ConnectionError)) throw error;
    throw new MysqlSourceError('MYSQL_CONFIG', `mysql.url ${error.problem}`, error.remedy);
  }
}
