import { setTimeout as sleep } from 'node:timers/promises';
import { definePipeline, mysql, postgres, type Pipeline, type Source } from 'strandline';
import { connectAdmin, type AdminSession } from '../databases/admin-session.js';
import { createInitRole } from '../databases/init-role.js';
import { allowLargeTables } from '../databases/large-tables.js';
import { GOALS } from '../goals.js';
import { FaultError } from '../readers/check.js';
import { generatedOptions } from '../readers/generated-config.js';
import { offsetsFor, QUIET } from '../readers/pipeline-parts.js';
import type { Figure } from '../report/figure.js';
import type { Stage } from './stage.js';

type Ids = 'serial' | 'UUID';

/** Of `--rows`. */
const SHARES = { small: 0.5, large: 50 };
const MISSED = 1_000;
const KEYS = 1_000;
/** Rows of one insert, and the most that are undelivered while the table is filled. */
const CHUNK = 10_000;
const BACKLOG = 200_000;

/** The time until delivery resumes after a lost log or a change of server, with a small table and a large one. */
export async function repair(stage: Stage): Promise<Figure[]> {
  await allowLargeTables(stage.database);
  return [...(await measure(stage, 'serial')), ...(await measure(stage, 'UUID'))];
}

async function measure(stage: Stage, ids: Ids): Promise<Figure[]> {
  // The large one first, or the slot of the small one would retain its log.
  await using large = await Shop.filled(stage, ids, Math.round(stage.rows * SHARES.large));
  await using small = await Shop.filled(stage, ids, Math.round(stage.rows * SHARES.small));
  const times = { small: [] as number[], large: [] as number[], added: [] as number[] };
  for (let round = 0; round < stage.rounds; round += 1) {
    stage.progress(`repair with ${ids} ids, round ${String(round + 1)}`);
    for (const size of round % 2 === 0 ? (['small', 'large'] as const) : (['large', 'small'] as const)) {
      times[size].push(await { small, large }[size].resume('lost log'));
      if (size === 'large')
        times.added.push((await large.resume('new server')) - (await large.resume('restart')));
    }
  }
  const ratios = times.large.map((time, round) => time / (times.small[round] ?? NaN));
  const rows = (shop: Shop): string => shop.delivered.toLocaleString('en-US');
  return [
    { name: `${ids} ids: log lost, ${rows(small)} delivered rows`, unit: 'ms', rounds: times.small },
    { name: `  with ${rows(large)}`, unit: 'ms', rounds: times.large },
    { name: '  times the smaller', unit: 'ratio', rounds: ratios, goal: GOALS.repairGrowth },
    { name: '  the check of a new server adds', unit: 'ms', rounds: times.added, goal: GOALS.serverCheck },
  ];
}

/** An outbox in a database of its own, and a pipeline that checks the order of each key. Row `n` has the key `n % KEYS`. */
class Shop implements AsyncDisposable {
  readonly delivered: number;
  readonly #stage: Stage;
  readonly #name: string;
  readonly #url: string;
  readonly #admin: AdminSession;
  readonly #last = new Float64Array(KEYS);
  #written = 0;
  #handled = 0;
  #firstAt: number | null = null;
  #fault: string | null = null;

  static async filled(stage: Stage, ids: Ids, rows: number): Promise<Shop> {
    const name = `repair_${ids.toLowerCase()}_${String(rows)}`;
    await using server = await connectAdmin(stage.database.url);
    await server.query(`create database ${name}`);
    const url = Object.assign(new URL(stage.database.url), { pathname: name }).href;
    const admin = await connectAdmin(url);
    for (const statement of ddlOf(stage.database.name === 'postgres', ids)) await admin.query(statement);
    const shop = new Shop(stage, name, await createInitRole(url, { name, start: 'now' }), admin, rows);
    stage.progress(`${name}: delivering the rows`);
    await using pipeline = shop.#define(shop.#source());
    await pipeline.start();
    while (shop.#written < rows) {
      await shop.#until(pipeline, shop.#written - BACKLOG);
      await shop.#write(Math.min(CHUNK, rows - shop.#written));
    }
    await shop.#until(pipeline, rows);
    return shop;
  }

  private constructor(stage: Stage, name: string, url: string, admin: AdminSession, delivered: number) {
    [this.#stage, this.#name, this.#url, this.#admin, this.delivered] = [stage, name, url, admin, delivered];
  }

  /** Milliseconds from the start of a pipeline that has missed some rows to its first event. */
  async resume(after: 'lost log' | 'new server' | 'restart'): Promise<number> {
    await this.#write(MISSED);
    if (after === 'lost log') await this.#loseLog();
    await using pipeline = this.#define(after === 'new server' ? unproven(this.#source()) : this.#source());
    this.#firstAt = null;
    const began = performance.now();
    await pipeline.start();
    await this.#until(pipeline, this.#written);
    if (pipeline.totals().repairs !== Number(after === 'lost log'))
      throw new FaultError(`${this.#name}: wrong count of repairs.`);
    return this.#firstEventAt() - began;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#isPostgres) await this.#loseLog();
    await this.#admin[Symbol.asyncDispose]();
    await using server = await connectAdmin(this.#stage.database.url);
    await server.query(`drop database ${this.#name}${this.#isPostgres ? ' with (force)' : ''}`);
    if (!this.#isPostgres) await server.query(`drop database strandline_${this.#name}`);
  }

  get #isPostgres(): boolean {
    return this.#stage.database.name === 'postgres';
  }

  #firstEventAt(): number {
    return this.#firstAt ?? NaN;
  }

  #source(): Source {
    const options = { url: this.#url, outbox: { table: 'outbox', id: 'id', key: 'k', payload: 'payload' } };
    return this.#isPostgres ? postgres(options) : mysql({ ...options, firstStart: 'now' });
  }

  #define(source: Source): Pipeline {
    return definePipeline({
      name: this.#name,
      source,
      offsets: offsetsFor(this.#stage.offsets),
      ...generatedOptions(this.#url),
      log: QUIET,
      handle: ({ key, payloadText }) => {
        const [n, last] = [Number(payloadText), this.#last[Number(key)] ?? 0];
        if (n !== last + KEYS && !(last === 0 && n <= KEYS))
          this.#fault ??= `row ${String(n)} follows ${String(last)}`;
        this.#last[Number(key)] = n;
        this.#handled += 1;
        this.#firstAt ??= performance.now();
      },
    });
  }

  async #until(pipeline: Pipeline, handled: number): Promise<void> {
    while (this.#handled < handled && this.#fault === null)
      await Promise.race([sleep(20), pipeline.finished]);
    if (this.#fault !== null) throw new FaultError(`${this.#name}: ${this.#fault}.`);
  }

  async #write(rows: number): Promise<void> {
    const numbers = Array.from({ length: rows }, (_, index) => this.#written + index + 1);
    const values = numbers.map((n) => `('${String(n % KEYS)}', '${String(n)}')`);
    await this.#admin.query(`insert into outbox (k, payload) values ${values.join()}`);
    this.#written += rows;
  }

  /** The server ends the session that has read the log a moment after the pipeline has stopped. */
  async #loseLog(): Promise<void> {
    const admin = this.#admin;
    if (this.#isPostgres) {
      while ((await admin.logReaders()) > 0) await sleep(50);
      await admin.query(
        'select pg_drop_replication_slot(slot_name) from pg_replication_slots where database = current_database()',
      );
      return;
    }
    await admin.query('flush binary logs');
    for (
      let files = await admin.query('show binary logs');
      files.length > 1;
      files = await admin.query('show binary logs')
    ) {
      await admin.query(`purge binary logs to '${String(files.at(-1)?.['Log_name'])}'`);
      await sleep(50);
    }
  }
}

function ddlOf(isPostgres: boolean, ids: Ids): readonly string[] {
  const columns = isPostgres
    ? {
        serial: 'id bigserial primary key',
        UUID: 'id uuid primary key default gen_random_uuid(), created_at timestamptz not null default clock_timestamp()',
      }
    : {
        serial: 'id bigint primary key auto_increment',
        UUID: 'id char(36) primary key default (uuid()), created_at datetime(6) not null default (utc_timestamp(6))',
      };
  const index = ids === 'UUID' ? ['create index outbox_created_at on outbox (created_at)'] : [];
  return [`create table outbox (${columns[ids]}, k varchar(20) not null, payload text not null)`, ...index];
}

/** The source as it answers after a failover that the server does not vouch for. */
function unproven(source: Source): Source {
  return {
    ...source,
    recovery: async (request) => {
      const recovery = await source.recovery?.(request);
      if (recovery === undefined) throw new FaultError('The source has no recovery.');
      return { ...recovery, isUnproven: () => Promise.resolve(true) };
    },
  };
}
