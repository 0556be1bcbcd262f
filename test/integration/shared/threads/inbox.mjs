import pg from 'pg';
import { inbox, route } from 'strandline';

const query = new URL(import.meta.url).searchParams;
const pool = new pg.Pool({ connectionString: query.get('database'), max: 2, allowExitOnIdle: true });
pool.on('error', () => undefined);

const apply = inbox(pool, (tx, { key, id }, { replay }) =>
  tx.query('INSERT INTO trail (k, id, replayed) VALUES ($1, $2, $3)', [key, id, Number(replay)]),
);

/** An inbox behind a route, or with `hidden` behind a function. */
export default query.has('hidden') ? (event, ctx) => apply(event, ctx) : route({}, { unknown: apply });
