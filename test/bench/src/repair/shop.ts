import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { definePipeline, mysql, postgres, type Logger, type VerifyReport } from 'strandline';
import type { Stage } from '../benchmarks/stage.js';
import { connectAdmin, type AdminSession } from '../databases/admin-session.js';
import { createInitRole } from '../databases/init-role.js';
import type { IdType } from '../databases/names.js';
import { ordinalOf, PAYLOAD_END, PAYLOAD_START } from '../databases/payload.js';
import { FaultError } from '../readers/check.js';
import { GENERATED } from '../readers/generated-config.js';
import { offsetsFor, QUIET } from '../readers/pipeline-parts.js';
import { PRINT_USAGE, runCommand, type Used } from './command.js';

export type Run = Used & { readonly time: number };

const MISSED = 1_000;
const KEYS = 1_000;
/** Rows of one insert, and the most that are undelivered while the table is filled. */
const CHUNK = 10_000;
const BACKLOG = 200_000;
/** On Postgres, the owner checks the new rows when there are this many, and this share of the checked ones. */
const UNCHECKED = { rows: 10_000, share: 1 / 200 };
const CHECKOUT = path.join(import.meta.dirname, '..', '..', '..', '..');

/** An outbox in a database of its own, and a pipeline whose events are checked. Row `n` has the key `n % KEYS`. */
export class Shop implements AsyncDisposable {
  readonly #stage: Stage;
  readonly #name: string;
  readonly #url: string;
  readonly #admin: AdminSession;
  readonly #last = new Float64Array(KEYS);
  #written = 0;
  #handled = 0;
  #checked = 0;
  #fault: string | null = null;

  static async open(stage: Stage, ids: IdType): Promise<Shop> {
    if (stage.offsets.kind === 'memory')
      throw new FaultError('Its processes cannot share offsets in memory.');
    const name = `repair_${ids}`;
    await using server = await connectAdmin(stage.database.url);
    await server.query(`create database ${name}`);
    const url = Object.assign(new URL(stage.database.url), { pathname: name }).href;
    const admin = await connectAdmin(url);
    for (const statement of ddlOf(stage.database.name === 'postgres', ids)) await admin.query(statement);
    return new Shop(stage, name, await createInitRole(url, { name, start: 'now' }), admin);
  }

  private constructor(stage: Stage, name: string, url: string, admin: AdminSession) {
    [this.#stage, this.#name, this.#url, this.#admin] = [stage, name, url, admin];
  }

  /**
   * The server generates the rows, and a pipeline delivers them meanwhile, so that the history is what a real one writes. On Postgres it
   * ends just before the owner's next check is due, which is the worst moment for a failover.
   */
  async fill(rows: number): Promise<void> {
    this.#stage.progress(`${this.#name}: delivering ${rows.toLocaleString('en-US')} rows`);
    const note = (fields: object, message: string): void => {
      if (message.startsWith('checked the outbox')) this.#checked = (fields as { rows: number }).rows;
    };
    const log: Logger = { ...QUIET, debug: note, info: note, child: () => log };
    await using pipeline = definePipeline({
      name: this.#name,
      source: (this.#isPostgres ? postgres : mysql)(this.#sourceOptions),
      offsets: offsetsFor(this.#stage.offsets),
      ...GENERATED,
      log,
      handle: ({ payloadText }) => {
        this.#handle(ordinalOf(payloadText ?? ''));
      },
    });
    await pipeline.start();
    const unchecked = this.#isPostgres ? Math.floor(UNCHECKED.share * rows * 0.98) : 0;
    await this.#deliver(rows - unchecked, pipeline.finished);
    // Before the stop, so that the pipeline passes what this writes to the log.
    await this.#admin.query(this.#isPostgres ? 'vacuum analyze' : 'analyze table outbox');
    if (!this.#isPostgres) return;
    this.#stage.progress(`${this.#name}: waiting for the owner's check`);
    const due = (): number => this.#checked + Math.max(UNCHECKED.rows, UNCHECKED.share * this.#checked);
    while (this.#written >= due()) await Promise.race([sleep(100), pipeline.finished]);
    await this.#deliver(Math.max(this.#written, this.#checked + unchecked), pipeline.finished);
  }

  /** Milliseconds that the server takes to read every row. */
  async scan(): Promise<number> {
    const began = performance.now();
    await this.#admin.query("select count(*) from outbox where k = ''");
    return performance.now() - began;
  }

  /** The time is that of the whole command. */
  async verify(): Promise<Run> {
    const lines: string[] = [];
    const began = performance.now();
    const used = await this.#run(false, ['verify', '--json'], (line) => lines.push(line) < 0);
    const time = performance.now() - began;
    const { verdict, rows, delivered } = JSON.parse(lines.join('\n')) as VerifyReport;
    if (verdict !== 'complete' || rows !== this.#written || delivered !== rows)
      throw new FaultError(`${this.#name}: verify has answered ${lines.join(' ')}`);
    return { ...used, time };
  }

  /** The time is from the start of a process that has missed some rows to its first event. It must deliver just those. */
  async resume(after: 'lost log' | 'new server'): Promise<Run> {
    await this.#write(MISSED);
    if (after === 'lost log') await this.#loseLog();
    const began = performance.now();
    let firstAt: number | undefined;
    const used = await this.#run(after === 'new server', ['run'], (line) => {
      if (!line.startsWith(PAYLOAD_START)) return false;
      firstAt ??= performance.now();
      this.#handle(ordinalOf(line));
      return this.#handled === this.#written;
    });
    if (this.#fault !== null || this.#handled !== this.#written)
      throw new FaultError(`${this.#name}: ${this.#fault ?? 'rows are missing'}.`);
    return { ...used, time: (firstAt ?? NaN) - began };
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

  get #sourceOptions(): Parameters<typeof postgres>[0] & Parameters<typeof mysql>[0] {
    const outbox = { table: 'outbox', id: 'id', key: 'k', type: 'type', payload: 'payload' };
    return { url: this.#url, outbox };
  }

  async #deliver(rows: number, finished: Promise<unknown>): Promise<void> {
    while (this.#handled < rows) {
      if (this.#written < Math.min(rows, this.#handled + BACKLOG))
        await this.#write(Math.min(CHUNK, rows - this.#written));
      else await Promise.race([sleep(20), finished]);
      if (this.#fault !== null) throw new FaultError(`${this.#name}: ${this.#fault}.`);
    }
  }

  /** The config lies below the checkout, so that it imports that `strandline`. */
  async #run(isUnproven: boolean, args: readonly string[], onLine: (line: string) => boolean): Promise<Used> {
    await mkdir(path.join(CHECKOUT, '.cache'), { recursive: true });
    const directory = await mkdtemp(path.join(CHECKOUT, '.cache', 'bench-'));
    try {
      await this.#writeConfig(directory, isUnproven);
      return await runCommand(CHECKOUT, directory, args, onLine);
    } finally {
      await rm(directory, { recursive: true });
    }
  }

  /** @param isUnproven makes the source answer as after a failover that the server does not vouch for */
  #writeConfig(directory: string, isUnproven: boolean): Promise<void> {
    const { kind, ...offsets } = this.#stage.offsets;
    const source = this.#isPostgres ? 'postgres' : 'mysql';
    const open = '(request) => source.open({ ...request, claim: (seed) => request.claim(seed) })';
    const recovery =
      'async (request) => ({ ...(await source.recovery(request)), isUnproven: async () => true })';
    return writeFile(
      path.join(directory, 'strandline.config.ts'),
      `import { definePipeline, ${source}, ${kind}Offsets } from 'strandline';
      ${PRINT_USAGE}
      const source = ${source}(${JSON.stringify(this.#sourceOptions)});
      export default definePipeline({
        name: '${this.#name}',
        source: ${isUnproven ? `{ ...source, open: ${open}, recovery: ${recovery} }` : 'source'},
        offsets: ${kind}Offsets(${JSON.stringify(offsets)}),
        ...${JSON.stringify(GENERATED)},
        handle: (event) => console.log(event.payloadText),
      });`,
    );
  }

  #handle(n: number): void {
    const last = this.#last[n % KEYS] ?? 0;
    if (n !== last + KEYS && !(last === 0 && n <= KEYS))
      this.#fault ??= `row ${String(n)} follows ${String(last)}`;
    this.#last[n % KEYS] = n;
    this.#handled += 1;
  }

  async #write(rows: number): Promise<void> {
    const n = `(n + ${String(this.#written)})`;
    const payload = `concat('${PAYLOAD_START}', ${n}, '${PAYLOAD_END}')${this.#isPostgres ? '::jsonb' : ''}`;
    await this.#admin.query(
      `insert into outbox (k, type, payload) select ${n} % ${String(KEYS)}, 'paid', ${payload} from numbers where n <= ${String(rows)} order by n`,
    );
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

function ddlOf(isPostgres: boolean, ids: IdType): readonly string[] {
  const columns = isPostgres
    ? {
        serial: 'id bigserial primary key',
        uuid: 'id uuid primary key default gen_random_uuid(), seq bigint generated always as identity, created_at timestamptz not null default clock_timestamp()',
      }
    : {
        serial: 'id bigint primary key auto_increment',
        uuid: 'id char(36) primary key default (uuid()), seq bigint not null auto_increment unique, created_at datetime(6) not null default (utc_timestamp(6))',
      };
  const index = ids === 'uuid' ? ['create index outbox_created_at on outbox (created_at)'] : [];
  return [
    `create table outbox (${columns[ids]}, k varchar(20) not null, type varchar(20) not null, payload ${isPostgres ? 'jsonb' : 'json'} not null)${isPostgres || ids === 'serial' ? '' : ' auto_increment = 1000000000000'}`,
    ...index,
    'create table numbers (n integer primary key)',
    `insert into numbers values ${Array.from({ length: CHUNK }, (_, n) => `(${String(n + 1)})`).join()}`,
  ];
}
