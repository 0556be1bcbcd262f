import type { Source } from '@strandline/core';
import mysql from 'mysql2/promise';
import pg from 'pg';
import type * as Strandline from 'strandline';
import { waitUntil } from '../kit/src/wait-until.js';

/** The package `strandline` of a release, or of the working tree. */
export type Library = typeof Strandline;
export type Kind = 'postgres' | 'mysql' | 'mariadb';

/** On MySQL the database name is part of `event.table`, and so of idempotency keys and inbox records. */
export const DATABASE = 'strandline_golden';

interface Connection {
  query(sql: string): Promise<unknown>;
  release(): void;
}

/** One database, as the generator and the tests use it. */
export class GoldenDatabase implements AsyncDisposable {
  readonly #pool: pg.Pool | mysql.Pool;

  /** @param slot the name of the replication slot and the publication on Postgres */
  constructor(
    readonly library: Library,
    readonly kind: Kind,
    readonly url: string,
    readonly slot: string,
  ) {
    this.#pool =
      kind === 'postgres'
        ? new pg.Pool({ connectionString: url })
        : mysql.createPool({
            uri: url,
            allowPublicKeyRetrieval: true,
            dateStrings: true,
            supportBigNumbers: true,
            jsonStrings: true,
          });
  }

  async run(sql: string, values: readonly unknown[] = []): Promise<Record<string, unknown>[]> {
    if (this.#pool instanceof pg.Pool)
      return (await this.#pool.query<Record<string, unknown>>(sql, [...values])).rows;
    return (await this.#pool.query<mysql.RowDataPacket[]>(sql, [...values]))[0];
  }

  /** Postgres: continues in the next WAL segment. */
  async switchWal(): Promise<void> {
    await this.run("select pg_logical_emit_message(false, 'filler', ''), pg_switch_wal()");
  }

  /** Postgres: resolves when the server has noticed that the last reader has left. */
  async untilSlotsAreFree(): Promise<void> {
    const active = 'select 1 from pg_replication_slots where active';
    await waitUntil('the slots are free', async () => (await this.run(active)).length === 0);
  }

  /** Drops the slots, or purges the binlog. */
  async loseLog(): Promise<void> {
    if (this.kind === 'postgres') {
      await this.untilSlotsAreFree();
      await this.run('select pg_drop_replication_slot(slot_name) from pg_replication_slots');
      return;
    }
    // A file stays while a reader has it open, and on MariaDB until its transactions are durable.
    await waitUntil('the binlog is purged', async () => {
      await this.run('flush binary logs');
      const newest = (await this.run('show binary logs')).at(-1);
      await this.run(`purge binary logs to '${String(newest?.['Log_name'])}'`);
      return (await this.run('show binary logs')).every((file) => file['Log_name'] !== 'binlog.000001');
    });
  }

  source(outbox: Strandline.OutboxTableOptions, start: 'now' | 'snapshot'): Source {
    const { url, library } = this;
    if (this.kind !== 'postgres') return library.mysql({ url, outbox, start });
    const slot = `${this.slot}_${start}`;
    return library.postgres({ url, outbox, start, slot, publication: slot, retention: { age: 3_600_000 } });
  }

  inbox(effect: (tx: unknown, event: Strandline.OutboxEvent) => unknown): Strandline.Handler {
    return this.#pool instanceof pg.Pool
      ? this.library.inbox(this.#pool, effect)
      : this.library.inbox(this.#pool, effect);
  }

  /** Where an inbox on an ORM keeps its table, and a pipeline with `defaults` its SQL store. */
  get ownSchema(): string {
    return this.kind === 'postgres' ? 'strandline' : `strandline_${DATABASE}`;
  }

  /** An inbox stores the same through this as through an ORM. */
  adapter(): Strandline.InboxAdapter<Connection> {
    const pool = this.#pool;
    return {
      async transaction(work) {
        const tx: Connection = await (pool instanceof pg.Pool ? pool.connect() : pool.getConnection());
        try {
          await tx.query('begin');
          await work(tx);
          await tx.query('commit');
        } catch (error) {
          await tx.query('rollback');
          throw error;
        } finally {
          tx.release();
        }
      },
      runSql: (tx, sql) => tx.query(sql),
    };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#pool.end();
  }
}
