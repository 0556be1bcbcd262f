import { parseArgs } from 'node:util';
import type { DatabaseName } from './database/kinds.js';

export interface DemoArguments {
  readonly database: DatabaseName;
  /** Whether Kafka is between the outbox and the handlers. */
  readonly kafka: boolean;
  /** Whether the Postgres primary is killed, instead of Strandline. */
  readonly failover: boolean;
  /** How long the writers run. */
  readonly seconds: number;
  /** One line of JSON on stdout instead of the view and the summary. */
  readonly json: boolean;
  /** Stay up after the summary, with the console, until Ctrl-C. */
  readonly keep: boolean;
  readonly help: boolean;
}

/** Thrown for invalid arguments. Only its message is printed. */
export class UsageError extends Error {}

export const USAGE = `npm start -- [options]

  --mysql       run the shop on MySQL instead of Postgres
  --mariadb     run it on MariaDB
  --kafka       put Kafka between the outbox and the handlers: one process relays, three handle
  --failover    kill the Postgres primary and promote its standby; Strandline repairs the gap by itself
  --seconds N   how long the writers run, 4 to 3600 (default 20)
  --json        print one line of JSON at the end instead of the view and the summary
  --keep        stay up afterwards, with a second consumer, the console and commands to try, until Ctrl-C
  --help        print this

The first run downloads MySQL (with micromamba) or MariaDB (with apt-get) into .cache.
Kafka needs Java 17 or newer and Maven, which downloads Apache Kafka the first time, 63 MB in all, into .cache.
REDIS_URL in the environment keeps the offsets in that Redis instead of a file.
The exit code is 0 only when Strandline missed nothing and kept every order's events in order.
`;

/** Long enough for two crashes, with some work between and after them. */
const MIN_SECONDS = 4;
const MAX_SECONDS = 3600;

export function parseArguments(args: readonly string[]): DemoArguments {
  const { values } = parse(args);
  const seconds = Number(values.seconds);
  if (!(seconds >= MIN_SECONDS && seconds <= MAX_SECONDS)) {
    throw new UsageError(
      `--seconds must be a number from ${String(MIN_SECONDS)} to ${String(MAX_SECONDS)} (got ${values.seconds}).`,
    );
  }
  const { kafka, failover, json, keep, help } = values;
  const database = databaseOf(values);
  if (failover && (database !== 'postgres' || kafka || keep))
    throw new UsageError('--failover cannot be used with --mysql, --mariadb, --kafka or --keep.');
  return { database, kafka, failover, seconds, json, keep, help };
}

function databaseOf({ mysql, mariadb }: { mysql: boolean; mariadb: boolean }): DatabaseName {
  if (mysql && mariadb) throw new UsageError('--mysql and --mariadb cannot be used together.');
  if (mysql) return 'mysql';
  return mariadb ? 'mariadb' : 'postgres';
}

function parse(args: readonly string[]) {
  try {
    return parseArgs({
      args: [...args],
      options: {
        mysql: { type: 'boolean', default: false },
        mariadb: { type: 'boolean', default: false },
        kafka: { type: 'boolean', default: false },
        failover: { type: 'boolean', default: false },
        seconds: { type: 'string', default: '20' },
        json: { type: 'boolean', default: false },
        keep: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false, short: 'h' },
      },
    });
  } catch (error) {
    throw new UsageError(error instanceof Error ? error.message : String(error));
  }
}
