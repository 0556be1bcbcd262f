import { connectAdmin } from './admin-session.js';
import type { BenchDatabase } from './bench-database.js';

const BUFFER_POOL = 4 * 2 ** 30;

/** With the 64 MiB buffer pool of the MySQL and MariaDB test servers, filling a table with millions of rows takes hours. */
export async function allowLargeTables({ name, url }: BenchDatabase): Promise<void> {
  if (name === 'postgres') return;
  await using server = await connectAdmin(url);
  await server.query(`set global innodb_buffer_pool_size = ${String(BUFFER_POOL)}`);
  if (name === 'mysql')
    await server.query(`set global innodb_redo_log_capacity = ${String(BUFFER_POOL / 2)}`);
}
