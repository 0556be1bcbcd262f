import type { DatabaseKind } from '@strandline/test-kit';

/** What a config has beyond its name, outbox, offsets and handler. Each is a list of members, as source text. */
export interface Options {
  readonly pipeline?: string;
  /** `url` is the role's URL, and `driver` has the same login as options of the driver. Default: `url`. */
  readonly source?: string;
}

export const sourceOf = (kind: DatabaseKind): 'postgres' | 'mysql' => (kind === 'postgres' ? kind : 'mysql');

const POOLS = {
  postgres: `import pg from 'pg';
const pool = new pg.Pool({ ...strandline.postgresPoolOptions(env('APP_URL')), max: 4 });
const INSERT = 'insert into effects (pipeline, event_key, event_serial) values ($1, $2, $3)';`,
  mysql: `import { createPool } from 'mysql2/promise';
const pool = createPool({ ...strandline.mysqlPoolOptions(env('APP_URL')), connectionLimit: 4 });
const INSERT = 'insert into effects (pipeline, event_key, event_serial) values (?, ?, ?)';`,
};

/** Each effect names the release that applied it. The handler refuses the key in the file BUG, and then notes that beside it. */
export function configText(kind: DatabaseKind, { pipeline = '', source = 'url' }: Options): string {
  return `import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import * as strandline from 'strandline';
const { env } = strandline;
${POOLS[sourceOf(kind)]}

const url = env('STRANDLINE_DATABASE_URL');
const { hostname, port, username, password, pathname } = new URL(url);
const driver = { host: hostname, port: Number(port), user: username, password, database: pathname.slice(1) };

export default strandline.definePipeline({
  name: env('NAME'),
  source: strandline.${sourceOf(kind)}({
    outbox: { table: 'outbox_events', id: 'id', key: 'aggregate_id', type: 'event_type', payload: 'payload' },
    ${source}
  }),
  offsets: strandline.redisOffsets({ url: env('REDIS_URL'), keyPrefix: env('KEY_PREFIX') }),
  handle: strandline.inbox(pool, async (tx, event) => {
    if (existsSync(env('BUG')) && readFileSync(env('BUG'), 'utf8') === event.key) {
      writeFileSync(env('BUG') + '.met', '');
      throw new strandline.PermanentError('a bug');
    }
    await tx.query(INSERT, [env('RELEASE'), event.key, event.payload.serial]);
  }),
  ${pipeline}
});
`;
}
