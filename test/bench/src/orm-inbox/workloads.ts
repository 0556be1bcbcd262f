import { setTimeout as sleep } from 'node:timers/promises';
import { steadyRate } from '../benchmarks/steady.js';
import { connectAdmin, type AdminSession } from '../databases/admin-session.js';
import { PAYLOAD_END, PAYLOAD_START } from '../databases/payload.js';
import { startJob } from '../processes/start-job.js';
import { FaultError } from '../readers/check.js';
import { now } from '../readers/reading.js';
import { EVENTS_PER_KEY } from '../real-work/lane.js';
import { tailOf } from '../report/histogram.js';
import { startContestant, type Contestant, type EntrySettings } from './contestants.js';
import type { BacklogKind } from './lanes.js';
import { Ledger, type Effect } from './ledger.js';
import { connectOrm } from './orm-client.js';
import { addedRoundTrip } from './round-trip.js';
import { eventsOf, FIRST_SHARING_KEY, HOT_ROWS, rowOf } from './rows.js';
import type { Drain, Results } from './results.js';

/**
 * Seconds of the process's warm-up, of the trial that finds a further workload's rate, and of a timed backlog: of many keys, and any other.
 * The last is of the backlog beside which the proxy is measured.
 */
const SECONDS = { warmUp: 4, trial: 0.5, manyKeys: 7.5, timed: 3, probed: 2 };
/** Events in the first backlog of a trial. No backlog is smaller. */
const FIRST_BACKLOG = 100;
const HOT_KEYS = 4;
/** The first rows are not timed, because the writer is still compiling its code. */
const PACED = { keys: 64, rowsPerSecond: 50, untimed: 10, timed: 200 };
const ROWS_A_STATEMENT = 2_000;
/** Milliseconds without a commit after which events count as lost. */
const STALL = 60_000;
const LOOK_EVERY = 20;

/** Runs in the measuring process, on an empty outbox. */
export async function runEntry(settings: EntrySettings): Promise<Results> {
  const ledger = new Ledger();
  await using admin = await connectAdmin(settings.directUrl);
  await admin.query('create table totals (k bigint primary key, n int not null)');
  // Prisma's upsert on MySQL reads and then inserts, so two keys would both create a shared row.
  await admin.query(`insert into totals values (${HOT_ROWS.join(', 0), (')}, 0)`);
  await using orm = await connectOrm(settings.orm, settings.url, ledger);
  await using contestant = await startContestant(settings, orm, admin, ledger);
  return await new Workloads(settings, admin, ledger, contestant).run();
}

/** Gives a contestant its events, and times and checks their effects. */
class Workloads {
  readonly #settings: EntrySettings;
  readonly #admin: AdminSession;
  readonly #ledger: Ledger;
  readonly #contestant: Contestant;
  /** The contents that `totals` must have. */
  readonly #totals = new Map(HOT_ROWS.map((row) => [row, 0]));
  #events = 0;
  /** Every backlog has new keys, so that the share of upserts that insert does not depend on its size. */
  #nextKey = PACED.keys;

  constructor(settings: EntrySettings, admin: AdminSession, ledger: Ledger, contestant: Contestant) {
    this.#settings = settings;
    this.#admin = admin;
    this.#ledger = ledger;
    this.#contestant = contestant;
  }

  async run(): Promise<Results> {
    const results: Results = {};
    const warmUp = await this.#practise('many-keys', SECONDS.warmUp);
    for (const workload of this.#settings.workloads) {
      if (workload === 'latency') results.latency = await this.#latency();
      else if (workload === 'rebuild') results.rebuild = await this.#rebuild();
      else if (workload === 'distant') results.distant = await this.#distant(warmUp);
      else if (workload === 'many-keys')
        results[workload] = await this.#timed(workload, warmUp, SECONDS.manyKeys);
      else if (workload === 'hot-keys')
        results[workload] = await this.#timed(
          workload,
          await this.#practise(workload, SECONDS.trial),
          SECONDS.timed,
        );
      // Without a trial, so that the time includes the first deadlocks and the fallback.
      else results[workload] = await this.#drain(workload, this.#sized(warmUp, SECONDS.timed));
      await this.#checkTotals();
    }
    return results;
  }

  /** Drains at least two backlogs, for about that long. Returns the rate of the last. */
  async #practise(kind: BacklogKind, seconds: number): Promise<number> {
    const endAt = now() + seconds * this.#settings.scale * 1_000;
    let { rate } = await this.#drain(kind, FIRST_BACKLOG);
    do ({ rate } = await this.#drain(kind, this.#sized(rate, SECONDS.trial)));
    while (now() < endAt);
    return rate;
  }

  /**
   * Measures a steady rate. One stall can make a trial's rate far too low. A backlog that proves too short is therefore only
   * another trial.
   */
  async #timed(kind: BacklogKind, rate: number, seconds: number): Promise<Drain> {
    const drain = await this.#drain(kind, this.#sized(rate, seconds));
    if (2 * drain.events < this.#sized(drain.rate, seconds)) return this.#timed(kind, drain.rate, seconds);
    return { ...drain, rate: steadyRate(this.#ledger.moments) };
  }

  #sized(rate: number, seconds: number): number {
    return Math.max(FIRST_BACKLOG, Math.round(rate * seconds * this.#settings.scale));
  }

  async #drain(kind: BacklogKind, count: number): Promise<Drain> {
    const keys = kind === 'hot-keys' ? HOT_KEYS : Math.ceil(count / EVENTS_PER_KEY);
    const events = eventsOf(count, keys, this.#nextKey + (kind === 'hot-rows' ? FIRST_SHARING_KEY : 0));
    this.#nextKey += keys;
    await this.#prepare(events);
    await this.#write(events);
    const [committedAt, cpu] = [now(), process.cpuUsage()];
    await this.#contestant.take?.(events);
    await this.#untilCommitted(count);
    return this.#drained(Math.min(committedAt, this.#ledger.counts.firstRunAt), cpu);
  }

  async #distant(rate: number): Promise<NonNullable<Results['distant']>> {
    const drain = await this.#timed('many-keys', rate, SECONDS.manyKeys);
    // The proxy's delay depends on its load, so it is measured beside a further backlog, which is not timed.
    const [added] = await Promise.all([
      addedRoundTrip(this.#settings.directUrl, this.#settings.url),
      this.#drain('many-keys', this.#sized(drain.rate, SECONDS.probed)),
    ]);
    return { ...drain, added };
  }

  async #rebuild(): Promise<NonNullable<Results['rebuild']>> {
    this.#ledger.clear();
    this.#ledger.mark();
    const [calledAt, cpu] = [now(), process.cpuUsage()];
    await this.#contestant.rebuild?.();
    this.#ledger.check(this.#events);
    return {
      ...this.#drained(this.#ledger.counts.firstRunAt, cpu),
      rate: steadyRate(this.#ledger.moments),
      wholeRate: (this.#events * 1_000) / (now() - calledAt),
    };
  }

  async #latency(): Promise<NonNullable<Results['latency']>> {
    const { database, url, scale } = this.#settings;
    const { keys, rowsPerSecond, untimed, timed } = PACED;
    const rows = untimed + Math.ceil(timed * scale);
    const events = eventsOf(rows, keys, 0);
    await this.#prepare(events);
    const { sent } = await startJob('writer', { database, url, rows, keys, rowsPerSecond, payload: 'json' })
      .result;
    await this.#untilCommitted(rows);
    return tailOf(
      events.map((event, row) => this.#ledger.committedAt(event) - (sent[row] ?? NaN)).slice(untimed),
    );
  }

  async #prepare(events: readonly Effect[]): Promise<void> {
    for (const row of events.map(rowOf)) this.#totals.set(row, (this.#totals.get(row) ?? 0) + 1);
    this.#events += events.length;
    // Autovacuum is off, and the rows that a queue has deleted would slow its claims.
    const { database, contestant } = this.#settings;
    if (database === 'postgres')
      await this.#admin.query(`vacuum (truncate false) ${contestant === 'graphile-worker' ? '' : 'outbox'}`);
    this.#ledger.mark();
  }

  /** In one transaction, so that the whole backlog is waiting when the clock starts. */
  async #write(events: readonly Effect[]): Promise<void> {
    const column = this.#settings.database === 'postgres' ? 'key' : '`key`';
    await this.#admin.query('begin');
    for (let from = 0; from < events.length; from += ROWS_A_STATEMENT) {
      const rows = events
        .slice(from, from + ROWS_A_STATEMENT)
        .map(
          ({ key, ordinal }) =>
            `(${String(key)}, 'order.moved', '${PAYLOAD_START}${String(ordinal)}${PAYLOAD_END}')`,
        );
      await this.#admin.query(`insert into outbox (${column}, type, payload) values ${rows.join()}`);
    }
    // With the statistics of an empty table, the SKIP LOCKED worker would scan a whole index to delete one row.
    if (this.#settings.database === 'postgres') await this.#admin.query('analyze outbox (id, key)');
    await this.#admin.query('commit');
  }

  async #untilCommitted(events: number): Promise<void> {
    const [{ counts }, calledAt] = [this.#ledger, now()];
    while (
      counts.committed < events &&
      now() - (counts.committed > 0 ? counts.lastCommitAt : calledAt) < STALL
    )
      await sleep(LOOK_EVERY);
    this.#ledger.check(events);
  }

  #drained(startedAt: number, cpuAtStart: NodeJS.CpuUsage): Drain {
    const { committed: events, runs, transactions, lastCommitAt } = this.#ledger.counts;
    const { user, system } = process.cpuUsage(cpuAtStart);
    return {
      events,
      rate: (events * 1_000) / (lastCommitAt - startedAt),
      cpu: (user + system) / events,
      perTransaction: events / transactions,
      repeated: runs - events,
    };
  }

  async #checkTotals(): Promise<void> {
    const rows = await this.#admin.query('select k, n from totals');
    const right = rows.filter(({ k, n }) => this.#totals.get(Number(k)) === Number(n)).length;
    const wrong = Math.max(rows.length, this.#totals.size) - right;
    if (wrong > 0) throw new FaultError(`${String(wrong)} rows have the wrong total.`);
  }
}
