import { describeConfigIssues } from '@strandline/core';
import {
  outboxSchema,
  readerFields,
  type OutboxTable,
  type OutboxTableOptions,
  type ReaderConfig,
  type ReaderOptions,
} from '@strandline/source-kit';
import { ConnectionError, databaseKindOf, MysqlEndpoint } from '@strandline/sql-kit';
import type { ConnectionOptions } from 'mysql2';
import { z } from 'zod';
import { mysqlError } from './errors.js';

export interface MysqlOptions extends ReaderOptions {
  /** `mysql://user:password@host:port/database`. */
  readonly url?: string;
  /** Instead of `url`: what mysql2 takes. */
  readonly connection?: ConnectionOptions;
  readonly outbox: OutboxTableOptions;
  /**
   * Where a pipeline without a saved offset starts: with what commits from `now` on, with all that the binlog still has
   * (`earliest`), or with the rows that are in the table (`snapshot`) and then what commits. Without it such a pipeline
   * does not start: a binlog knows nothing of its readers, so an offset that was lost looks like a first run, and to
   * start with what commits now would leave out all that came since. Prefer `firstStart`, which is safe to leave in.
   */
  readonly start?: 'now' | 'earliest' | 'snapshot';
  /**
   * Like `start`, but it applies only once: the start is recorded in the table `strandline_starts` beside the outbox, and
   * from then on a missing offset is an error (`MYSQL_OFFSET_MISSING`). `start` overrides it.
   */
  readonly firstStart?: 'now' | 'earliest' | 'snapshot';
  /**
   * `true` folds case, accents and trailing spaces in `event.key`, so that spellings which a case-insensitive collation
   * treats as one key are handled in order. `false` keeps the exact text. Unset is `false`, with a warning for such a
   * collation. Change it only while no key is parked or held.
   */
  readonly foldKeys?: boolean;
  /** The replica id of this reader; by default derived from the pipeline's name. */
  readonly serverId?: number;
  /**
   * `full` (default) requires binlog_row_metadata = FULL, with which the log names its columns itself.
   * `minimal` reads the names from the table as it is today and checks the layout at each table map.
   */
  readonly metadata?: 'full' | 'minimal';
  /**
   * Of XA transactions that are prepared and not decided when the pipeline first starts, and commit later, the rows lie
   * before the start. `refuse` (default): do not start with `now` or `snapshot` while there are any, or while the user
   * may not see whether there are (`xa_recover_admin` on MySQL; MariaDB shows them to everyone). `ignore`: do not look,
   * for servers of which it is known that nobody uses XA; what such transactions insert is not delivered.
   */
  readonly undecidedXa?: 'refuse' | 'ignore';
}

export interface MysqlOutbox extends OutboxTable {
  readonly foldKeys?: boolean | undefined;
}

/** Validated, with every default filled in. */
export interface MysqlConfig extends ReaderConfig {
  readonly connection: MysqlEndpoint;
  readonly outbox: MysqlOutbox;
  /** Null: a pipeline without an offset does not start, unless `firstStart` applies. */
  readonly start: 'now' | 'earliest' | 'snapshot' | null;
  readonly firstStart?: MysqlOptions['firstStart'];
  readonly serverId: number | null;
  readonly metadata: 'full' | 'minimal';
  readonly undecidedXa: 'refuse' | 'ignore';
}

const outbox = outboxSchema({
  name: 64,
  unit: 'characters',
  qualifier: 'database',
  columns: 4_096,
  // An index has no more parts.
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
    outbox,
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
  .refine(
    ({ outbox: { snapshotWhere }, start, firstStart }) =>
      snapshotWhere === undefined || start === 'snapshot' || firstStart === 'snapshot',
    {
      path: ['firstStart'],
      error: 'must be snapshot with outbox.snapshotWhere, which filters the start snapshot',
    },
  );

/** Validates the options and fills in the defaults; throws `MYSQL_CONFIG` with field, value and rule. */
export function parseMysqlOptions(options: MysqlOptions): MysqlConfig {
  const result = schema.safeParse(options);
  if (!result.success) {
    throw mysqlError(
      'MYSQL_CONFIG',
      describeConfigIssues('mysql', options, result.error.issues),
      'Correct the options of mysql({ … }).',
    );
  }
  const { url, connection, foldKeys, ...rest } = result.data;
  return Object.freeze({
    ...rest,
    outbox: { ...rest.outbox, foldKeys },
    connection: endpointOf(connection ?? url ?? ''),
  });
}

/** Throws `MYSQL_CONFIG`, without the URL in the message. */
export function endpointOf(given: string | ConnectionOptions): MysqlEndpoint {
  try {
    return new MysqlEndpoint(given);
  } catch (error) {
    if (!(error instanceof ConnectionError)) throw error;
    throw mysqlError('MYSQL_CONFIG', `mysql.url ${error.problem}`, error.remedy);
  }
}
