import pg from 'pg';
import { inbox } from 'strandline';

const connectionString = new URL(import.meta.url).searchParams.get('database');
const pool = new pg.Pool({ connectionString, max: 2, allowExitOnIdle: true });
pool.on('error', () => undefined);

export default inbox(pool, (tx, { key }) =>
  tx.query('INSERT INTO counters (k, n) VALUES ($1, 1) ON CONFLICT (k) DO UPDATE SET n = counters.n + 1', [
    key,
  ]),
);
