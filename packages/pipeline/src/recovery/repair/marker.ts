import type { Frontier, IdListStore, Logger, OutboxReader, Position } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import type { PipelineConfig } from '../../config/config.js';
import type { Recorder } from '../../delivery/history/recorder.js';
import type { Session } from '../../delivery/session/session.js';
import { errorFields } from '../../support/error-fields.js';
import { isLogPosition } from '../../support/position.js';
import { withoutRecords } from '../../support/progress.js';
import {
  contentsOf,
  hasSameRows,
  saveMark,
  saveViolation,
  type MarkedTable,
  type TableMark,
} from './table-mark.js';

/** Milliseconds between rounds. It is also the margin for a value that was taken just before its transaction began. */
const INTERVAL = 1_000;
/** A round that takes longer, as with many tables, is followed by a pause of this many times its length, up to a limit. */
const PAUSE_PER_WORK = 20;
/** Also the pause after a round that finds no usable column, or fails. */
const LONGEST_PAUSE = 60_000;
/** Rounds without work after which the connection is closed. */
const IDLE_ROUNDS = 10;
/** The newest events of each round that are compared with the mark. */
const WATCHED = 1_000;
const MAX_CANDIDATES = 4;
/** Each mark is a write to the SQL store, so the next one waits for this many events, or milliseconds with any event. */
const DUE = { events: 1_000, time: 60_000 };

/** A mark that does not hold yet. */
interface Candidate extends Omit<TableMark, 'through'> {
  readonly server: string;
  /** The transactions that may still commit a row at or below its values. Null until they are listed. */
  running: readonly string[] | null;
  /** The end of the log once those had ended. */
  end: Position | null;
}

interface MarkerRequest {
  readonly config: PipelineConfig;
  readonly lists: IdListStore;
  readonly session: Session;
  readonly recorder: Recorder;
  readonly signal: AbortSignal;
  readonly log: Logger;
}

/**
 * Advances the table mark while events arrive. Ids and times are not in commit order, so the highest delivered value says nothing
 * about lower ones: a transaction can take id 5, and commit after id 1,000 was delivered. A mark therefore takes three steps.
 *
 * 1. Read each table's highest value. Every lower one has been handed out.
 * 2. A round later, list the open transactions, and wait for them to end. Every lower value is then committed or abandoned.
 * 3. Read the end of the log, and wait until the saved offset covers the events before it.
 *
 * That holds only if values are taken inside the transaction that writes them. The column's default suggests so, but the
 * application can supply values of its own. The marker therefore watches for a row that arrives at or below the mark.
 */
export class Marker {
  readonly #request: MarkerRequest;
  #outbox: OutboxReader | null = null;
  #candidates: Candidate[] = [];
  #mark: TableMark | null = null;
  /** The recorder's count at the last candidate, and at the last watch. */
  #markedTo = -1;
  #watchedTo = 0;
  #markedAt = 0;
  #hasWarned = false;

  constructor(request: MarkerRequest) {
    this.#request = request;
  }

  /** Ends when the signal aborts. Never rejects: without a mark, a comparison only takes longer. */
  async run(): Promise<void> {
    const { session, recorder, signal, log } = this.#request;
    for (let [delay, idle] = [INTERVAL, 0]; !signal.aborted;) {
      await pause(delay, signal);
      const hasWork = recorder.count !== this.#watchedTo || this.#isDue() || this.#candidates.length > 0;
      idle = hasWork && isLogPosition(session.executor.progress.watermark) ? 0 : idle + 1;
      const began = performance.now();
      const isUsable =
        idle > 0 ||
        (await this.#round().catch((error: unknown) => {
          if (!signal.aborted) log.debug({ err: errorFields(error) }, 'cannot advance the table mark');
          return false;
        }));
      const earned = isUsable ? PAUSE_PER_WORK * (performance.now() - began) : Infinity;
      delay = Math.min(LONGEST_PAUSE, Math.max(INTERVAL, earned));
      if (!isUsable || idle === IDLE_ROUNDS) await this.#close();
    }
    await this.#close();
  }

  /** A session that has only begun needs fewer events, so that a small table gets a mark too. */
  #isDue(): boolean {
    const events = this.#request.recorder.count - this.#markedTo;
    const isOld = performance.now() - this.#markedAt >= DUE.time;
    return events > 0 && (isOld || events >= Math.min(DUE.events, this.#markedTo));
  }

  /** False if the tables can have no mark. */
  async #round(): Promise<boolean> {
    const { config, session, recorder, signal, log } = this.#request;
    signal.throwIfAborted();
    const outbox = (this.#outbox ??=
      (await config.source.outbox?.({ pipeline: config.name, signal, log })) ?? null);
    if (outbox?.frontier === undefined) return false;
    await this.#watch(outbox);
    await this.#saveIfSettled();
    const { count, newestSpan: span } = recorder;
    const isDue = this.#isDue();
    if (!isDue && this.#candidates.every(({ end }) => end !== null)) return true;
    const after = session.executor.progress.watermark;
    const frontier = await outbox.frontier();
    const clockAhead = Number(frontier.clock / 1_000n) - Date.now();
    if (frontier.tables.some((table) => 'reason' in table)) return false;
    await this.#awaitTransactions(outbox, frontier);
    const tables = isDue ? await this.#tablesOf(outbox, frontier) : null;
    if (tables === null) return true;
    [this.#markedTo, this.#markedAt] = [count, performance.now()];
    // The oldest ones are the first to hold.
    this.#candidates.splice(MAX_CANDIDATES - 1);
    this.#candidates.push({
      tables,
      after,
      span,
      clockAhead,
      server: frontier.server,
      running: null,
      end: null,
    });
    return true;
  }

  /** Null while a row has a time in the future: rows that are written until then would lie below it. */
  async #tablesOf(outbox: OutboxReader, { tables, clock }: Frontier): Promise<readonly MarkedTable[] | null> {
    const tops = tables.flatMap(({ table, ...found }) =>
      'top' in found && found.top ? { table, ...found.top } : [],
    );
    if (tops.some(({ kind, value }) => kind === 'time' && value > clock)) return null;
    const contents = await contentsOf(
      outbox,
      tops.map(({ id }) => id),
    );
    return tops.map((top, index) => ({ ...top, content: contents[index] ?? '' }));
  }

  async #awaitTransactions(outbox: OutboxReader, { running, server }: Frontier): Promise<void> {
    if (this.#candidates.some((candidate) => candidate.server !== server))
      [this.#candidates, this.#markedTo] = [[], -1];
    if (running === null) return;
    let end: Position | undefined;
    for (const candidate of this.#candidates) {
      candidate.running = (candidate.running ?? running).filter((one) => running.includes(one));
      if (candidate.running.length === 0) candidate.end ??= end ??= await outbox.logEnd();
    }
  }

  /** The offset is saved only rarely while the log has no events, so the mark ends at the last event. */
  async #saveIfSettled(): Promise<void> {
    const { config, lists, session, recorder } = this.#request;
    const { stream, confirmed, executor } = session;
    const { lastPosition } = recorder;
    if (!isLogPosition(confirmed)) return;
    const hasAll = isLogPosition(lastPosition) && stream.compare(lastPosition, confirmed) <= 0;
    const reached = hasAll ? executor.progress.watermark : confirmed;
    const index = this.#candidates.findLastIndex(
      ({ end }) => end !== null && stream.compare(end, reached) <= 0,
    );
    const candidate = this.#candidates[index];
    if (candidate === undefined) return;
    const { tables, after, span, clockAhead } = candidate;
    const through = {
      identity: withoutRecords(stream.identity),
      watermark: hasAll ? lastPosition : confirmed,
    };
    this.#mark = { tables, after, span, clockAhead, through };
    await saveMark(lists, config.name, this.#mark);
    this.#candidates.splice(0, index + 1);
  }

  async #watch(outbox: OutboxReader): Promise<void> {
    const { config, lists, session, recorder, log } = this.#request;
    const [mark, { count }] = [this.#mark, recorder];
    const events = mark === null ? [] : recorder.since(Math.max(this.#watchedTo, count - WATCHED));
    const ids = events
      .filter(({ position }) => session.stream.compare(position, mark?.through.watermark ?? position) > 0)
      .map(({ id }) => id);
    for (const { table, rows } of (await outbox.orderValues?.(ids)) ?? []) {
      const marked = mark?.tables.find((one) => one.table === table);
      if (marked === undefined) continue;
      const { column, value } = marked;
      const [id] = [...rows].find(([, values]) => (values[column] ?? value + 1n) <= value) ?? [];
      // After TRUNCATE the values may start over. No comparison uses a mark whose row is gone, and the next one will hold again.
      if (id === undefined || !(await hasSameRows(outbox, [marked]))) continue;
      await saveViolation(lists, config.name, { at: new Date().toISOString(), table, column, id });
      if (!this.#hasWarned)
        log.warn(
          { table, column, id },
          'a row has arrived with an old value, so a repair must compare the whole outbox',
        );
      this.#hasWarned = true;
    }
    this.#watchedTo = count;
  }

  async #close(): Promise<void> {
    await this.#outbox?.close();
    this.#outbox = null;
  }
}
