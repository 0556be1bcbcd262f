import type { Finding, Source } from '@strandline/core';
import { testDatabase, testMysqlDatabase, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import {
  definePipeline,
  mysql,
  postgres,
  type Pipeline,
  type PipelineOptions,
  type PostgresOptions,
} from 'strandline';
import { Stage } from './stage.js';

export const MAPPING = { id: 'id', key: 'k', payload: 'payload', snapshotOrder: ['id'] } as const;

interface SourceOptions extends Pick<PostgresOptions, 'url' | 'outbox' | 'start' | 'visibility'> {
  /** By default the pattern of all tenants. */
  readonly outboxes?: NonNullable<PostgresOptions['outboxes']> | null;
}

type Database = AsyncDisposable & { readonly url: string; readonly name: string };

/** A database with a schema for each tenant (on MySQL, a database), and the events that its pipelines have handled. */
export class TenantStage extends Stage<[source?: SourceOptions, options?: Partial<PipelineOptions>]> {
  readonly #tenants = new Set<string>();
  #failure: unknown = null;

  private constructor(
    readonly kind: DatabaseKind,
    readonly database: Database,
    /** Runs statements on one connection. */
    readonly sql: (...statements: string[]) => Promise<Record<string, unknown>[]>,
  ) {
    super();
  }

  static async create(kind: DatabaseKind): Promise<TenantStage> {
    if (kind === 'postgres') {
      const database = await testDatabase();
      return new TenantStage(kind, database, async (...statements) => {
        const client = await database.pool.connect();
        try {
          let rows: Record<string, unknown>[] = [];
          for (const statement of statements)
            ({ rows } = await client.query<Record<string, unknown>>(statement));
          return rows;
        } finally {
          client.release();
        }
      });
    }
    const database = await testMysqlDatabase(kind);
    return new TenantStage(kind, database, async (...statements) => {
      const connection = await database.pool.getConnection();
      try {
        let rows: unknown = [];
        for (const statement of statements) [rows] = await connection.query(statement);
        return rows as Record<string, unknown>[];
      } finally {
        connection.release();
      }
    });
  }

  /** Matches the outbox of every tenant. */
  get pattern(): string {
    return this.table('*');
  }

  table(tenant: string): string {
    return `${this.database.name}_${tenant}.outbox`;
  }

  /** The event ids that were handled, as `tenant:id`. */
  get ids(): string[] {
    return this.handled.map(({ id }) => id.replace(`${this.database.name}_`, '').replace('.outbox', ''));
  }

  async addTenants(...tenants: string[]): Promise<void> {
    for (const tenant of tenants) {
      this.#tenants.add(tenant);
      await this.sql(
        `create schema ${this.database.name}_${tenant}`,
        `create table ${this.table(tenant)} (id bigint primary key, k varchar(40) not null, payload json)`,
      );
    }
  }

  async dropTenant(tenant: string): Promise<void> {
    this.#tenants.delete(tenant);
    await this.sql(
      `drop schema ${this.database.name}_${tenant}${this.kind === 'postgres' ? ' cascade' : ''}`,
    );
  }

  /** Inserts rows, given as `tenant:id`, in one transaction. They share a key, so they are handled in stream order. */
  async insert(...rows: string[]): Promise<void> {
    const inserts = rows.map((row) => {
      const [tenant = '', id = ''] = row.split(':');
      return `insert into ${this.table(tenant)} values (${id}, 'key', '{"row": "${row}"}')`;
    });
    await this.sql('begin', ...inserts, 'commit');
  }

  define(source: SourceOptions = {}, options: Partial<PipelineOptions> = {}): Pipeline {
    const pipeline = definePipeline({
      name: this.database.name,
      source: this.#source(source),
      ...this.shared,
      commitInterval: 10,
      handle: this.record,
      ...options,
    });
    this.#failure = null;
    pipeline.finished.catch((error: unknown) => {
      if (pipeline === this.pipelines.at(-1)) this.#failure = error;
    });
    return this.keep(pipeline);
  }

  /** The findings of `strandline doctor` about the source. */
  async diagnose(source: SourceOptions = {}): Promise<readonly Finding[]> {
    const { name } = this.database;
    await using pipeline = definePipeline({
      name,
      source: this.#source(source),
      ...this.shared,
      handle: this.record,
    });
    const request = { pipeline: name, offset: this.savedOffset(name) ?? null, lag: null, log: this.log };
    return await pipeline.diagnoseSource({ ...request, signal: new AbortController().signal });
  }

  /** Rejects at once if the latest pipeline fails. */
  async until(what: string, isDone: () => boolean): Promise<void> {
    await waitUntil(
      what,
      () => {
        if (this.#failure instanceof Error) throw this.#failure;
        return isDone();
      },
      { deadlineMs: 60_000 },
    );
  }

  untilHandled(id: string): Promise<void> {
    return this.until(`${id} is handled`, () => this.ids.includes(id));
  }

  #source({ outboxes = { table: this.pattern, ...MAPPING }, ...rest }: SourceOptions): Source {
    const given = { url: this.database.url, start: 'now', ...rest, ...(outboxes && { outboxes }) } as const;
    return this.kind === 'postgres' ? postgres(given) : mysql(given);
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await super[Symbol.asyncDispose]();
    for (const tenant of this.#tenants) await this.dropTenant(tenant);
    await this.database[Symbol.asyncDispose]();
  }
}
