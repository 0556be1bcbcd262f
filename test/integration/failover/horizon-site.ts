import { writeFileSync } from 'node:fs';
import { Comparison, HORIZON_SCHEDULE, ORDER_EVIDENCE } from '@strandline/recovery';
import { setNextTransactionId, type PostgresServer } from '@strandline/servers';
import { waitUntil } from '@strandline/test-kit';
import { deadLetters, definePipeline, memoryOffsets, postgres, type Pipeline, type Source } from 'strandline';
import { expect } from 'vitest';
import { compareBothWays, type Outcome } from '../../kit/src/both-ways.js';
import { Cluster } from '../shared/postgres-cluster.js';
import { connect, Deployment, MAPPING, run } from '../shared/postgres-deployment.js';

const VERSION = '16';
const COLUMNS = {
  serial: 'id serial primary key, key text, payload text',
  uuid: 'id uuid primary key, key text, payload text, created_at timestamptz not null default clock_timestamp()',
};

export type Ids = keyof typeof COLUMNS;

interface Checked {
  readonly reason?: string;
  readonly rows?: number;
}

/** An attached partition is how these tests give the table old rows. The comparison must notice them without the source's doubt. */
function withoutDoubts(source: Source): Source {
  return {
    ...source,
    open: (request) => source.open({ ...request, onDoubt: undefined }),
    reader: (request) => source.reader({ ...request, onDoubt: undefined }),
  };
}

/** A server that the sites of a suite use one after another. */
export class Host implements AsyncDisposable {
  readonly #cluster = new Cluster(VERSION);
  #server: PostgresServer | null = null;

  get server(): PostgresServer {
    return this.#server ?? expect.fail('no server');
  }

  async start(): Promise<this> {
    this.#server = await this.#cluster.start('db', { max_prepared_transactions: '10', autovacuum: 'off' });
    return this;
  }

  /** What commits from now on is lost at a promotion `fromCopy`. */
  async copy(name: string): Promise<void> {
    await this.server.stop();
    this.#cluster.copy('db', name);
    await this.server.start();
  }

  async promote(fromCopy?: string): Promise<void> {
    await this.server.stop();
    if (fromCopy !== undefined) this.#cluster.replaceData('db', fromCopy);
    writeFileSync(this.#cluster.path('db', 'data', 'standby.signal'), '');
    await this.server.start();
    await run(this.server.url, 'select pg_promote()', 'checkpoint');
  }

  async setNextTransactionId(id: number): Promise<void> {
    await this.server.stop();
    await setNextTransactionId({ version: VERSION, persistTo: this.#cluster.path('db') }, id);
    await this.server.start();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server?.[Symbol.asyncDispose]();
    this.#cluster[Symbol.dispose]();
  }
}

/** A pipeline with a history on the outbox's server, whose comparisons run both ways. Row `n` has the payload `p` and `n`. */
export class Site extends Deployment {
  readonly outcomes: Outcome[] = [];
  readonly #bothWays = compareBothWays({ Comparison, HORIZON_SCHEDULE, ORDER_EVIDENCE }, (outcome) =>
    this.outcomes.push(outcome),
  );
  readonly #host: Host;
  readonly #ids: Ids;
  readonly #commits: (() => Promise<unknown>)[] = [];
  /** The numbers of the ids that `row` has given out. */
  #used = 0;
  #rows = 0;
  /** The rows that were in the table before the first start. */
  readonly #older = new Set<string>();
  #stopped: Error | null = null;
  #stopsAt: string | undefined;

  /** @param older the rows before the first start */
  static async on(host: Host, ids: Ids, older = 0): Promise<Site> {
    const site = new Site(host, ids);
    await site.install(
      host.server,
      `create table outbox (${COLUMNS[ids]}) partition by list (id); create table rest partition of outbox default`,
    );
    await site.insert(older);
    for (const payload of await site.#inTable()) site.#older.add(payload);
    await site.start();
    await site.insert(5);
    await site.resumes();
    return site;
  }

  private constructor(host: Host, ids: Ids) {
    super();
    this.#host = host;
    this.#ids = ids;
    const snapshotOrder = [ids === 'uuid' ? 'created_at' : 'id'];
    this.options = { ...this.options, outbox: { ...MAPPING, snapshotOrder } };
  }

  override define(): Pipeline {
    return definePipeline({
      name: this.name,
      source: withoutDoubts(postgres(this.options)),
      offsets: memoryOffsets({ storage: this.storage }),
      deadLetters: deadLetters({ postgres: { url: this.admin } }),
      commitInterval: 10,
      onGap: 'repair',
      log: this.log,
      handle: (event) => {
        this.events.push(event);
        if (event.payloadText === this.#stopsAt) void this.stop();
      },
    });
  }

  override async start(): Promise<void> {
    this.#stopped = null;
    await super.start();
    this.pipeline.finished.catch((error: unknown) => (this.#stopped = error as Error));
  }

  /** Starts, and stops from within the handler of this payload. */
  async runUntil(payload: string): Promise<void> {
    this.#stopsAt = payload;
    await this.start();
    await this.pipeline.finished;
  }

  get payloads(): string[] {
    return this.events.map(({ payloadText }) => payloadText ?? '');
  }

  /** As SQL. */
  id(n: number): string {
    return this.#ids === 'serial' ? String(n) : `md5('${String(n)}')::uuid`;
  }

  /** The insert of a new row, by default with the next id. */
  row({ key = 'k', table = 'outbox', id = this.#used + 1 } = {}): string {
    this.#used = Math.max(this.#used, id);
    return `insert into ${table} (id, key, payload) values (${this.id(id)}, '${key}', 'p${String(++this.#rows)}')`;
  }

  async insert(rows = 1): Promise<void> {
    await this.sql(...Array.from({ length: rows }, () => this.row()));
  }

  /** Inserts a row in a transaction that stays open until `commit`. */
  async leaveOpen(how: 'long' | 'nested' | 'prepared'): Promise<void> {
    const [client, key] = [await connect(this.admin), `${this.name}_${String(this.#rows)}`];
    await client.query(`begin; ${this.row({ key })}`);
    if (how === 'nested')
      await client.query(
        `savepoint a; ${this.row({ key })}; savepoint b; ${this.row({ key })}; rollback to b; release a`,
      );
    if (how === 'prepared') await client.query(`prepare transaction '${key}'`);
    this.#commits.push(async () => {
      await client.query(how === 'prepared' ? `commit prepared '${key}'` : 'commit');
      await client.end();
    });
  }

  async commit(): Promise<void> {
    for (const commit of this.#commits.splice(0)) await commit();
  }

  /** Writes a row to a table of its own, and returns the statement that makes that a partition. */
  async stage(): Promise<string> {
    const table = `staged_${String(this.#used)}`;
    await this.sql(`create table ${table} (like outbox including defaults)`, this.row({ key: table, table }));
    const [{ id = '' } = {}] = await this.sql(`select id::text from ${table}`);
    return `alter table outbox attach partition ${table} for values in ('${id}')`;
  }

  /** Adds a row, and waits for a check that follows it. The horizon then stays. Returns the rows that it has, or why there is none. */
  async check(): Promise<number | string> {
    await this.resumes();
    const from = this.log.lines.length;
    const last = (): Checked | undefined =>
      this.log.lines
        .slice(from)
        .filter(({ message }) => message.endsWith('ahead of a failover'))
        .map(({ fields }): Checked => fields)
        .at(-1);
    HORIZON_SCHEDULE.rows = 1;
    // A check needs a later transaction than the last one, and can miss the rows that follow its start.
    const found = await waitUntil('the owner has checked the outbox', async () => {
      if (last() === undefined) await this.resumes();
      return last();
    });
    HORIZON_SCHEDULE.rows = Infinity;
    return found.reason ?? found.rows ?? NaN;
  }

  /** Adds a row, and waits for its event. Returns the error if the pipeline stops instead. */
  async resumes(): Promise<Error | null> {
    await this.insert();
    const payload = `p${String(this.#rows)}`;
    await waitUntil(`${payload} is handled`, () => this.#stopped !== null || this.payloads.includes(payload));
    return this.#stopped;
  }

  /** The rows that no handler has seen, apart from those before the first start. */
  async undelivered(): Promise<string[]> {
    const known = new Set([...this.#older, ...this.payloads]);
    return (await this.#inTable()).filter((payload) => !known.has(payload));
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await this.commit();
    await super[Symbol.asyncDispose]();
    this.#bothWays[Symbol.dispose]();
    // Each later copy of the server would have this database too, and deleting those gigabytes outlasts the suite's last hook.
    await this.until(
      'select where not exists (select from pg_replication_slots where database = current_database())',
    );
    await run(this.#host.server.url, `drop database ${this.name} with (force)`);
  }

  /** An update may have added to a payload. */
  async #inTable(): Promise<string[]> {
    const rows = await this.sql("select substring(payload from 'p\\d+') as payload from outbox");
    return rows.map(({ payload = '' }) => payload);
  }
}
