import { createHash } from 'node:crypto';

/** The longest `schema` of the SQL store. */
const NAME_LIMIT = 63;

/**
 * The MySQL database that `init` creates for our tables, where the application's migration tools and dumps do not meet them. A
 * prefix keeps it out of patterns such as `shop_*`.
 */
export function ownDatabaseOf(application: string): string {
  const name = `strandline_${application}`;
  if (name.length <= NAME_LIMIT) return name;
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
