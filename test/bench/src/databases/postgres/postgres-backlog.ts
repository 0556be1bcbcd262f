import type { PostgresServer } from '@strandline/servers';
import pg from 'pg';
import { rowsPerKeyOf, type Backlog, type BacklogOptions, type RowsPerKey } from '../bench-database.js';
import { createInitRole, PRUNE } from '../init-role.js';
import { stagedRows } from '../staged-rows.js';
import { createOutbox, payloadSql, SETUP_NAME } from './outbox.js';
import { copySlot, dropSlot } from './slots.js';

const ROWS_A_STATEMENT = 50_000;

/** What the log has after a slot was made: in a database of its own, whose slots see nothing else. */
export class PostgresBacklog implements Backlog {
  readonly options: BacklogOptions;
  readonly url: string;
  readonly #server: PostgresServer;
  readonly #sql: pg.Client;
  #slots = 0;
  #rowsPerKey: RowsPerKey;
  #pipelineUrl = '';

  static async create(server: PostgresServer, options: BacklogOptions): Promise<PostgresBacklog> {
    const url = await server.createDatabase(options.name);
    const sql = new pg.Client({ connectionString: url });
    await sql.connect();
    const backlog = new PostgresBacklog(server, options, url, sql);
    try {
      await backlog.#fill();
    } catch (error) {
      await backlog[Symbol.asyncDispose]();
      throw error;
    }
    return backlog;
  }

  private constructor(server: PostgresServer, options: BacklogOptions, url: string, sql: pg.Client) {
    this.#server = server;
    this.options = options;
    this.url = url;
    this.#sql = sql;
    this.#rowsPerKey = new Uint32Array(options.keys);
  }

  get pipelineUrl(): string {
    return this.#pipelineUrl;
  }

  get rowsPerKey(): RowsPerKey {
    return this.#rowsPerKey;
  }

  /** The reader's name is that of a slot, which is dropped afterwards. */
  async withReader<T>(work: (slot: string) => Promise<T>): Promise<T> {
    this.#slots += 1;
    // Slots are the server's and not the database's, and offsets belong to a slot: names are not used twice.
    const slot = `${this.options.name}_${String(this.#slots)}`;
    await copySlot(this.#sql, this.#template, slot);
    try {
      return await work(slot);
    } finally {
      await dropSlot(this.#sql, slot);
    }
  }

  async count(): Promise<RowsPerKey> {
    const { rows } = await this.#sql.query<{ key: number; rows: number }>(
      'select key::int as key, count(*)::int as rows from outbox group by key',
    );
    this.#rowsPerKey = rowsPerKeyOf(rows, this.options.keys);
    return this.#rowsPerKey;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#sql.end();
    await this.#server.dropDatabase(this.options.name);
  }

  get #template(): string {
    return `${this.options.name}_template`;
  }

  async #fill(): Promise<void> {
    const { rows, perTransaction, payload, hasUuids = false, isPruned = false, tenants } = this.options;
    await this.#sql.query(createOutbox(payload));
    if (hasUuids) await this.#sql.query('alter table outbox add uuid uuid, add key_uuid uuid');
    if (tenants !== undefined) await this.#sql.query('alter table outbox add headers jsonb');
    if (isPruned)
      await this.#sql.query('alter table outbox add created_at timestamptz not null default now()');
    if (isPruned && hasUuids) await this.#sql.query('create unique index outbox_uuid on outbox (uuid)');
    const prune = isPruned ? PRUNE : undefined;
    this.#pipelineUrl = await createInitRole(this.url, { name: SETUP_NAME, start: 'now', prune });
    await this.#stage();
    await this.#sql.query(fill(this.options));
    await this.#sql.query("select pg_create_logical_replication_slot($1, 'pgoutput')", [this.#template]);
    // Writing the backlog is not timed, and would take minutes with an fsync and a new plan for each transaction.
    await this.#sql.query('set synchronous_commit = off; set plan_cache_mode = force_generic_plan');
    await this.#sql.query(`call fill(${String(rows)}, ${String(perTransaction)})`);
    await this.count();
  }

  /** Which row gets which key, and its ordinal there. Not in the log. */
  async #stage(): Promise<void> {
    await this.#sql.query('create unlogged table staged (i int, key bigint, ordinal int)');
    for (const { numbers, keys, ordinals } of stagedRows(this.options.rows, this.options, ROWS_A_STATEMENT)) {
      await this.#sql.query('insert into staged select * from unnest($1::int[], $2::bigint[], $3::int[])', [
        numbers,
        keys,
        ordinals,
      ]);
    }
    await this.#sql.query('create unique index on staged (i)');
    await this.#sql.query('analyze staged');
  }
}

const fill = ({ payload, hasUuids = false, tenants }: BacklogOptions): string => `
  create procedure fill(total int, per int) language plpgsql as $$
  begin
    for lowest in 1..total by per loop
      insert into outbox (key, type, payload ${hasUuids ? ', uuid, key_uuid' : ''} ${tenants === undefined ? '' : ', headers'})
        select key, 'order.moved', ${payloadSql('ordinal', payload)}
          ${hasUuids ? ', gen_random_uuid(), md5(key::text)::uuid' : ''}
          ${tenants === undefined ? '' : `, jsonb_build_object('tenant', (key % ${String(tenants)})::text)`}
        from staged where i between lowest and lowest + per - 1 order by i;
      commit;
    end loop;
  end $$`;
