import { createHash } from 'node:crypto';

/** MySQL would allow 64 characters, but existing stores were named with this limit. */
const NAME_LIMIT = 63;

/** Bytes of a file name. A database is a directory. */
const DIRECTORY_LIMIT = 255;

/**
 * In a directory's name the server writes the letters of these ranges with three bytes, and all else but `\w` with five.
 * dev.mysql.com/doc/refman/8.4/en/identifier-mapping.html
 */
const SHORT_LETTER = /[\u00c0-\u02af\u0370-\u058f\u1e00-\u1fff\u2160-\u217f\u24b6-\u24e9\uff21-\uff5a]/;

function directoryBytes(name: string): number {
  return name.replaceAll(/\W/g, (one) => (SHORT_LETTER.test(one) ? '@xx' : '@xxxx')).length;
}

/**
 * The MySQL database that `init` creates for our tables, where the application's migration tools and dumps do not meet them. A
 * prefix keeps it out of patterns such as `shop_*`.
 */
export function ownDatabaseOf(application: string): string {
  const name = `strandline_${application}`;
  if (name.length <= NAME_LIMIT && directoryBytes(name) <= DIRECTORY_LIMIT) return name;
  const hash = createHash('sha256').update(application).digest('hex').slice(0, 8);
  return `${name.slice(0, NAME_LIMIT - hash.length - 1)}_${hash}`;
}

/** The Postgres schema for our tables. */
export const OWN_SCHEMA = 'strandline';

/** SQL expressions whose text is the same for two connections exactly if they reach one database on one running server. */
export const DATABASE_PLACE = {
  postgres: "concat_ws(' ', extract(epoch from pg_postmaster_start_time()), current_database())",
  mysql: "concat_ws(' ', @@hostname, @@port, @@server_id, database())",
} as const;
