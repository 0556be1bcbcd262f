import type { Finding, Offset } from '@strandline/core';
import { openDatabase } from '../../../packages/cli/src/init/open-database.js';
import { parseTarget, urlOf } from '../../../packages/cli/src/init/connection-url.js';
import { offsetName, TestLog, uniqueName, waitUntil } from '@strandline/test-kit';
import pg from 'pg';
import {
  deadLetters,
  definePipeline,
  memoryOffsets,
  postgres,
  type OutboxEvent,
  type Pipeline,
  type PipelineOptions,
  type PostgresOptions,
  type StrandlineError,
} from 'strandline';
import { expect } from 'vitest';
import { examine } from '../../../packages/cli/src/inspect/examine.js';
import { withoutHistory } from './history-stage.js';
import { recordAddress } from './recorded-address.js';
import { explained } from './stage.js';

export const PLAIN = 'create table outbox (id int, key text, payload text)';
export const PARTITIONED = `${PLAIN} partition by list (id); create table rest partition of outbox default`;
export const MAPPING = { table: 'outbox', id: 'id', key: 'key', payload: 'payload', snapshotOrder: ['id'] };

export const row = (id: number): string => `insert into outbox values (${String(id)}, 'k', 'p${String(id)}')`;

/**
 * One transaction whose inserts into the outbox are in the table but not in the stream, and of which nothing tells. They must go to
 * the partition `rest`, which does not count as one meanwhile.
 */
export function unstreamed(...inserts: string[]): string {
  const mark = (is: boolean): string =>
    `update pg_class set relispartition = ${String(is)} where oid = 'rest'::regclass`;
  return [mark(false), ...inserts.map((insert) => insert.replace('outbox', 'rest')), mark(true)].join('; ');
}

/** A connection that stays open, for a transaction that spans other steps. */
export async function connect(url: string): Promise<pg.Client & AsyncDisposable> {
  const client = new pg.Client(url).on('error', () => undefined);
  await client.connect();
  return Object.assign(client, { [Symbol.asyncDispose]: () => client.end() });
}

/** Runs each statement in its own transaction, and returns the rows of the last. */
export async function run(url: string, ...statements: string[]): Promise<Record<string, string>[]> {
  await using client = await connect(url);
  let rows: Record<string, string>[] = [];
  for (const statement of statements) ({ rows } = await client.query<Record<string, string>>(statement));
  return rows;
}

/** A pipeline across its restarts, with the role, the publication and the SQL store that `strandline init` creates. */
export class Deployment implements AsyncDisposable {
  readonly name = uniqueName();
  /** Also the name of the publication. */
  readonly slot = `strandline_${this.name}`;
  readonly storage = new Map<string, Offset>();
  readonly log = new TestLog();
  readonly events: OutboxEvent[] = [];
  options: PostgresOptions = { outbox: MAPPING, slot: this.slot };
  settings: Partial<Pick<PipelineOptions, 'history' | 'deadLetters' | 'onUndeliverable' | 'handle'>> = {};
  /** False gives it a store that supports none, so that the errors of a gap name other remedies than a repair. */
  hasHistory = true;
  /** The superuser's URL of the database. */
  admin = '';
  #pipeline: Pipeline | null = null;
  #error: StrandlineError | null = null;

  static async create(
    server: { readonly url: string },
    tables = PLAIN,
    encoding = 'UTF8',
  ): Promise<Deployment> {
    const deployment = new Deployment();
    await deployment.install(server, tables, encoding);
    return deployment;
  }

  async install(server: { readonly url: string }, tables = PLAIN, encoding = 'UTF8'): Promise<void> {
    const { name } = this;
    await run(server.url, `create database ${name} encoding '${encoding}' locale 'C' template template0`);
    this.admin = Object.assign(new URL(server.url), { pathname: name }).href;
    await this.sql(tables);
    const place = parseTarget(this.admin);
    const database = await openDatabase(place);
    const steps = await database.missing({
      name,
      role: name,
      table: { schema: 'public', name: 'outbox' },
      mapping: { id: 'id', key: ['key'], payload: 'payload', type: null, headers: null },
      create: false,
      start: 'now',
      deadLetters: true,
    });
    await database.run(steps, 'secret', () => undefined);
    this.options = { ...this.options, url: urlOf(place, name, 'secret') };
  }

  /** As the superuser. `$name` stands for the publication or the slot. */
  sql(...statements: string[]): Promise<Record<string, string>[]> {
    return run(this.admin, ...statements.map((statement) => statement.replaceAll('$name', this.slot)));
  }

  /** Waits until the query returns a row. */
  async until(query: string): Promise<void> {
    await waitUntil(query, async () => (await this.sql(query)).length > 0);
  }

  get ids(): number[] {
    return this.events.map(({ id }) => Number(id));
  }

  /** The key of its offset in `storage`. */
  get offsetName(): string {
    return offsetName(this.storage.keys(), this.name);
  }

  get offset(): Offset {
    return this.storage.get(this.offsetName) ?? expect.fail('no offset is saved');
  }

  define(): Pipeline {
    const store = { postgres: { url: this.options.url ?? '' }, schema: 'strandline' };
    return definePipeline({
      name: this.name,
      source: postgres(this.options),
      offsets: memoryOffsets({ storage: this.storage }),
      log: this.log,
      ...(!this.hasHistory && { deadLetters: withoutHistory(deadLetters(store)) }),
      handle: (event) => this.events.push(event),
      ...this.settings,
    });
  }

  /** Lets the next start take the server of this URL for one behind the same address. */
  async recordAddress(url: string): Promise<void> {
    const store = deadLetters({ postgres: { url: this.options.url ?? '' }, schema: 'strandline' });
    await recordAddress(store, this.name, url);
  }

  /** The findings of `strandline doctor`. */
  async doctor(): Promise<readonly Finding[]> {
    await using pipeline = this.define();
    return (await examine(pipeline)).findings;
  }

  get pipeline(): Pipeline {
    return this.#pipeline ?? expect.fail('the pipeline was not started');
  }

  /** A refusal is reported by `failure` or `delivers`. */
  async start(options: PostgresOptions = {}): Promise<void> {
    this.options = { ...this.options, ...options };
    this.#error = null;
    const note = (error: unknown): void => {
      this.#error = error as StrandlineError;
    };
    this.#pipeline = this.define();
    this.#pipeline.finished.catch(note);
    await this.#pipeline.start().catch(note);
  }

  /** Starts, and waits until row 1 is handled. */
  async startWithRow(options: PostgresOptions = {}): Promise<void> {
    await this.start(options);
    await this.sql(row(1));
    await this.delivers(1);
  }

  async stop(): Promise<void> {
    await this.#pipeline?.stop();
  }

  /** Waits until exactly these rows have been handled, over all restarts. */
  async delivers(...ids: number[]): Promise<void> {
    await waitUntil(
      `rows ${ids.join()} are handled`,
      () => this.#error !== null || this.events.length >= ids.length,
    );
    expect(this.#error).toBeNull();
    expect(this.ids).toEqual(ids);
  }

  async failure(code: string): Promise<StrandlineError> {
    const error = await waitUntil(`it stops with ${code}`, () => this.#error ?? undefined);
    expect(error.code, error.message).toBe(code);
    return explained(error, this.log, this.admin);
  }

  /** Waits until the saved offset has reached the current end of the log. */
  async caughtUp(): Promise<void> {
    const [end] = await this.sql('select pg_current_wal_flush_lsn() as lsn');
    await waitUntil('the offset is at the end of the log', async () => {
      const [saved = ''] = this.offset.watermark.split(':');
      return (await this.sql(`select where '${saved}'::pg_lsn >= '${end?.['lsn'] ?? ''}'`)).length > 0;
    });
  }

  /** Runs the commands in the sentence of the remedy that contains these words, in their order, and starts. */
  async follow({ remedy }: StrandlineError, words: string): Promise<void> {
    const sentence = remedy.split(/\. |\n/).find((text) => text.includes(words)) ?? expect.fail(remedy);
    await this.release();
    const commands =
      /(?:select|analyze|alter table|insert into|create publication) [^;]+;|`strandline [^`]+`/g;
    for (const [command] of sentence.matchAll(commands)) {
      await using pipeline = this.define();
      if (command.startsWith('`strandline offsets reset')) await pipeline.offset.reset();
      else if (command.startsWith('`strandline offsets set earliest')) await pipeline.offset.set('earliest');
      else await this.sql(command);
    }
    await this.start(sentence.includes("start: 'snapshot'") ? { start: 'snapshot' } : {});
  }

  /** Runs the repair that the error advises, and starts. */
  async repair({ remedy }: StrandlineError): Promise<void> {
    expect(remedy).toContain('`strandline verify --repair');
    await this.release();
    {
      await using pipeline = this.define();
      expect(await pipeline.repair({ review: () => undefined })).toMatchObject({ state: 'completed' });
    }
    await this.start();
  }

  /** The runbook's steps to continue without the missing rows, which no error advises. */
  async continueFromSlot(): Promise<void> {
    await this.release();
    await this.define().offset.reset();
    await this.define().offset.set('earliest');
    await this.start();
  }

  /** Stops the pipeline, and waits until the server has freed its slot. */
  async release(): Promise<void> {
    await this.stop();
    await this.until(
      "select where not exists (select from pg_replication_slots where slot_name = '$name' and active)",
    );
  }

  /** Stops the pipeline, and leaves neither an offset nor a SQL store that has a copy of it. */
  async loseState(): Promise<void> {
    await this.stop();
    this.storage.clear();
    await this.sql(
      'drop schema strandline cascade; create schema strandline',
      `grant usage, create on schema strandline to ${this.name}`,
    );
  }

  /** Stops the pipeline and drops its slot. */
  async dropSlot(): Promise<void> {
    await this.release();
    await this.sql(
      "select pg_drop_replication_slot(slot_name) from pg_replication_slots where slot_name = '$name'",
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.dropSlot();
  }
}
