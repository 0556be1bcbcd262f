import type { Duration } from '@strandline/core';
import { duration, parseConfig } from '@strandline/core/schemas';
import {
  ConnectionError,
  databaseKindOf,
  MysqlEndpoint,
  PostgresEndpoint,
  type DatabaseKind,
} from '@strandline/sql';
import type { ConnectionOptions } from 'mysql2';
import type { ClientConfig } from 'pg';
import { z } from 'zod';
import { configError, LettersError } from './errors.js';

export interface DeadLettersOptions {
  /** A Postgres database. Give this or `mysql`. It also holds the history, the pause, holds and status reports. */
  readonly postgres?: {
    /** `postgres://user:password@host:port/database`. It may point to a connection pooler. */
    readonly url?: string;
    /** Instead of `url`: options of the `pg` client. */
    readonly connection?: ClientConfig;
  };
  /** A MySQL or MariaDB database, in place of `postgres`. */
  readonly mysql?: {
    /** `mysql://user:password@host:port/database`. */
    readonly url?: string;
    /** Instead of `url`: options of mysql2. */
    readonly connection?: ConnectionOptions;
  };
  /** The Postgres schema or MySQL database that holds the tables. Default: the connection's. */
  readonly schema?: string;
  /** The prefix of the table names. Default `strandline_`. */
  readonly prefix?: string;
  /** Time allowed for connecting. Default 5 s. */
  readonly connectTimeout?: Duration;
  /** Time allowed for each statement. Default 10 s. */
  readonly statementTimeout?: Duration;
}

export interface Timeouts {
  readonly connectTimeout: number;
  readonly statementTimeout: number;
}

/** Validated, with every default filled in. */
export interface ValidOptions extends Timeouts {
  readonly endpoint: PostgresEndpoint | MysqlEndpoint;
  readonly schema: string | null;
  readonly prefix: string;
  readonly createsSchema?: true;
}

const milliseconds = z
  .int({ error: 'must be a whole number of milliseconds' })
  .min(1, { error: 'must be at least 1 ms' })
  .max(600_000, { error: 'must be at most 600000 ms (ten minutes)' });

/** Either a URL or the driver's options. */
function connectionSchema<T extends object>(kind: DatabaseKind, example: string) {
  return z
    .strictObject({
      url: z
        .string({ error: 'must be a string' })
        .refine((url) => databaseKindOf(url) === kind, { error: `must look like ${example}` })
        .optional(),
      connection: z
        .custom<T>((value) => typeof value === 'object' && value !== null, { error: 'must be an object' })
        .optional(),
    })
    .refine(({ url, connection }) => (url === undefined) !== (connection === undefined), {
      path: ['url'],
      error: 'give either url or connection',
    })
    .optional();
}

const schema = z
  .strictObject({
    postgres: connectionSchema<ClientConfig>('postgres', 'postgres://user@host:5432/database'),
    mysql: connectionSchema<ConnectionOptions>('mysql', 'mysql://user@host:3306/database'),
    schema: z.string().min(1).max(64).nullable().default(null),
    prefix: z
      .string()
      // The longest name after the prefix has 32 characters, and Postgres truncates names at 63.
      .regex(/^[a-z_][a-z0-9_]{0,30}$/, {
        error: 'must be 1 to 31 characters of a-z, 0-9 and _, and not start with a digit',
      })
      .default('strandline_'),
    connectTimeout: duration(milliseconds).default(5_000),
    statementTimeout: duration(milliseconds).default(10_000),
  })
  .refine(({ postgres, mysql }) => (postgres === undefined) !== (mysql === undefined), {
    error: 'must have either postgres or mysql',
  })
  .refine(({ postgres, schema: name }) => postgres === undefined || (name ?? '').length <= 63, {
    path: ['schema'],
    error: 'must have at most 63 characters on Postgres',
  });

/** @throws LettersError `LETTERS_CONFIG` that names field, value and rule; never a credential. */
export function validate(options: DeadLettersOptions): ValidOptions {
  const parsed = parseConfig('deadLetters', schema, options, configError);
  const { postgres, mysql, ...rest } = parsed;
  try {
    const endpoint =
      mysql === undefined
        ? new PostgresEndpoint(postgres?.connection ?? postgres?.url ?? '')
        : new MysqlEndpoint(mysql.connection ?? mysql.url ?? '');
    return Object.freeze({ ...rest, endpoint: endpoint.shared() });
  } catch (error) {
    if (!(error instanceof ConnectionError)) throw error;
    const field = mysql === undefined ? 'postgres' : 'mysql';
    throw new LettersError('LETTERS_CONFIG', `deadLetters.${field}.url ${error.problem}`, error.remedy);
  }
}
