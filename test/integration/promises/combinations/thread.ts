// The handler module of the pipelines with threads. A thread is slow to start, so it serves many runs in turn.
import mysql from 'mysql2/promise';
import pg from 'pg';
import type { HandlerContext } from 'strandline';
import { Journal } from './journal.js';
import { eventsOf, stepOf, type Database, type Handle, type Input, type Setting } from './kinds.js';
import { handlerOf } from './wrappers.js';

/** In the headers of each event. */
export interface Recipe extends Pick<Setting, 'way' | 'address'> {
  readonly kind: string;
  readonly wrapper: string;
  readonly urls: Readonly<Record<Database, string>>;
}

const pools: Partial<Record<Database, pg.Pool | mysql.Pool>> = {};
let current: { readonly run: number; readonly handle: Handle & { close?(): Promise<void> } } | undefined;

function handle(input: Input, ctx: HandlerContext): unknown {
  const [event] = eventsOf(input);
  if (event === undefined) throw new Error('The batch is empty.');
  const { run } = stepOf(event);
  if (current?.run !== run) {
    void current?.handle.close?.();
    const { kind, wrapper, urls, ...rest } = event.headers as unknown as Recipe;
    const pool: Setting['pool'] = (database) =>
      (pools[database] ??=
        database === 'postgres'
          ? new pg.Pool({ connectionString: urls.postgres, max: 2 })
          : mysql.createPool({ uri: urls.mysql, allowPublicKeyRetrieval: true, connectionLimit: 2 }));
    current = { run, handle: handlerOf(kind, wrapper, { ...rest, journal: new Journal(run), pool }) };
  }
  return current.handle(input, ctx);
}

export default Object.assign(handle, {
  async close(): Promise<void> {
    await current?.handle.close?.();
    for (const pool of Object.values(pools)) await pool.end();
  },
});
