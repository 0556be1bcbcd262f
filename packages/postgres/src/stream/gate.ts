import { isDeepStrictEqual } from 'node:util';
import type { Position, SourceBatch } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import { openTransaction, visibilityDelay } from '@strandline/source-kit';
import type pg from 'pg';
import {
  coverageStatement,
  isPublishedAlike,
  readCoverage,
  snapshotIfUnchanged,
} from '../catalog/coverage.js';
import { countExceptions, type ExceptionCount } from '../catalog/exceptions.js';
import { findWritten } from '../catalog/outboxes.js';
import { afterCatalogChange } from '../continuity/catalog-change.js';
import type { SlotAccess, ContinuityPoint } from '../continuity/checkpoint.js';
import { checkContinuity, type Continuity, type GapAhead } from '../continuity/continuity.js';
import { markFields, type ReadMark } from '../continuity/read-mark.js';
import { tablesOf, type CheckedSession } from '../continuity/session.js';
import { maxLsn, minLsn, type Lsn } from '../position/lsn.js';
import { comparePositions, logPoint, readBound } from '../position/position.js';
import { TransactionSnapshot } from '../position/transaction-snapshot.js';
import type { DecoderSink } from '../protocol/decoder.js';
import { NO_TRANSACTION, type PostgresEvent, type TransactionContext } from '../protocol/event.js';
import type { PostgresPending } from './pending.js';
import type { SessionRequest } from '../continuity/session-request.js';

/** After this many checks, about a second, an unfinished publication change is logged. */
const WARN_AFTER = 18;
/** Minimum milliseconds between checks for idle progress: a busy server sends a keepalive after most commits. */
const IDLE_INTERVAL = 100;

interface GateOptions {
  readonly request: SessionRequest;
  readonly access: SlotAccess;
  /** Everything up to here was handed over before. */
  readonly position: Position;
  readonly pending: PostgresPending;
  /** `pending`, or a filter in front of it. */
  readonly sink: DecoderSink;
}

/**
 * Holds back decoded events and idle progress until the catalog shows that the stream before them has no gap and, with
 * visibility: 'committed', until other sessions can see them. One query checks both, and releases every transaction
 * that its snapshot sees, so a backlog costs one round trip. The query skips most of the catalog when the stream itself
 * shows that nothing has changed: see `described`.
 */
export class Gate implements DecoderSink {
  readonly #options: GateOptions;
  #statement: pg.QueryConfig;
  readonly #mark: ReadMark;
  readonly #outboxes = new OutboxesWatch();
  #session: CheckedSession;
  #exceptions: ExceptionCount | null;
  #gap: GapAhead | null;
  #doubts: Continuity['doubts'];
  /** The latest snapshot, and the latest in which the catalog was checked. */
  #visible: TransactionSnapshot | null = null;
  #checked: TransactionSnapshot | null = null;
  /** The transaction of the last decoded event. */
  #transaction: TransactionContext | null = null;
  /** A gap could precede the next event. */
  #suspect = false;
  /** How far the log was read beyond the last event, until that is checked. */
  #idle: Lsn | null = null;
  #idlePause: NodeJS.Timeout | null = null;
  #attempts = 0;
  #position: Position;
  #lastEvent: Position;
  #readAt: bigint;
  /** Transactions that wait for a check of the catalog. Later ones wait too. */
  readonly #unchecked = new Set<TransactionContext>();

  constructor({ session, mark, exceptions, gap, doubts }: Continuity, options: GateOptions) {
    this.#options = options;
    this.#session = session;
    this.#exceptions = exceptions;
    this.#gap = gap;
    this.#doubts = doubts;
    this.#mark = mark;
    this.#position = options.position;
    this.#lastEvent = mark.lastEvent;
    this.#readAt = mark.at;
    const text = coverageStatement(options.request.publication, session.table, session.server.version);
    this.#statement = { name: 'strandline_coverage', text };
  }

  /** The session, with the catalog as it was last checked. */
  get session(): CheckedSession {
    return this.#session;
  }

  /** The last position that was handed over. The next connection resumes here. */
  get checkpoint(): ContinuityPoint {
    const position = this.#position;
    const mark = this.#mark;
    const to = maxLsn(mark.to, readBound(position));
    const lastEvent =
      comparePositions(this.#lastEvent, mark.lastEvent) > 0 ? this.#lastEvent : mark.lastEvent;
    const fields = markFields({ ...mark, to, lastEvent, at: this.#readAt });
    const identity = {
      ...this.#session.identity,
      ...(this.#checked !== null &&
        this.#isPartitioned && { checkedIn: this.#checked.text.split(':', 2).join(':') }),
      ...this.#doubts?.fingerprint,
      ...this.#gap?.fingerprint,
      ...fields,
    };
    return { identity, position, lsn: logPoint(position).lsn };
  }

  /** Throws once everything before a gap has been handed over. */
  stopAtGap(): void {
    const next = this.#options.pending.first?.commitLsn ?? logPoint(this.#position).lsn;
    if (this.#gap !== null && next >= this.#gap.at) throw this.#gap.error;
  }

  /**
   * Called for each Relation message. The server sends one before the first row that follows a change to the table or
   * its publication.
   */
  described(): void {
    this.#suspect = true;
  }

  event(event: PostgresEvent, context: TransactionContext): void {
    if (context !== this.#transaction) {
      this.#transaction = context;
      this.#idle = null;
      this.#suspect ||= !this.#describesChanges();
      // A message outside a transaction has neither an xid to check against a snapshot, nor a commit time.
      if (context.xid === NO_TRANSACTION) this.#unchecked.add(context);
      else if (context.commitMicros > this.#readAt) this.#readAt = context.commitMicros;
    }
    if (this.#suspect && this.#checked?.covers(context.xid) !== true) this.#unchecked.add(context);
    this.#suspect = false;
    this.#options.sink.event(event, context);
  }

  passed(lsn: Lsn, context: TransactionContext | null): void {
    if (context !== null && context === this.#transaction) {
      this.#options.sink.passed(lsn, context);
      return;
    }
    this.#idle = lsn;
    if (this.#idlePause === null) this.#options.pending.wake();
  }

  /** The next batch that has been released, if any. */
  take(): SourceBatch | null {
    const batch = this.#options.pending.take(this.#isReleased);
    if (batch === null) return null;
    this.#attempts = 0;
    this.#lastEvent = batch.events.at(-1)?.position ?? this.#lastEvent;
    this.#position = batch.passed ?? this.#lastEvent;
    return batch;
  }

  /** Checks the transactions that are held back, or waits for more to be decoded. Throws if the stream has a gap. */
  async advance(): Promise<void> {
    const { pending, access, request } = this.#options;
    const isAtDoubt =
      pending.first === null
        ? (this.#idle ?? 0n) >= this.#session.server.walEnd
        : this.#followsDoubt(pending.first);
    if (this.#doubts !== null && isAtDoubt) {
      for (const doubt of this.#doubts.ahead) request.onDoubt?.(doubt);
      this.#doubts = null;
    } else if (pending.first !== null) {
      const delay = visibilityDelay(this.#attempts);
      this.#attempts += 1;
      if (delay > 0) await pause(delay, access.signal);
      await (this.#unchecked.size > 0 ? this.#check() : this.#pollVisibility());
    } else if (this.#idle !== null && this.#idlePause === null) {
      this.#idlePause = setTimeout(() => {
        this.#idlePause = null;
        pending.wake();
      }, IDLE_INTERVAL);
      await this.#check();
    } else {
      await pending.arrival();
    }
  }

  close(): void {
    if (this.#idlePause !== null) clearTimeout(this.#idlePause);
  }

  readonly #isReleased = (context: TransactionContext): boolean => {
    if (this.#gap !== null && (context.commitLsn ?? 0n) >= this.#gap.at) return false;
    if (this.#doubts !== null && this.#followsDoubt(context)) return false;
    if (this.#unchecked.size > 0 && this.#unchecked.has(context)) return false;
    if (context.xid === NO_TRANSACTION) return true;
    if (this.#options.request.config.visibility === 'logged' && context.hasLargeObjects !== true) return true;
    return this.#visible?.covers(context.xid) === true;
  };

  get #isPartitioned(): boolean {
    return tablesOf(this.#session, this.#options.request.config).some(({ table }) => table.partitioned);
  }

  /** The catalog has no position for a change, so the ids of the transactions decide. They wrap around. */
  #followsDoubt({ xid }: TransactionContext): boolean {
    return (
      this.#doubts?.ahead.some(
        ({ occurrence }) => xid === NO_TRANSACTION || ((xid - Number(occurrence)) | 0) >= 0,
      ) === true
    );
  }

  /**
   * Whether every relevant change is announced by a Relation message. None precedes a logical message, or a row of one
   * partition after a change to another. Only from version 15 does one follow every change to a publication. None is
   * sent for a new table of `outboxes` that the publication lacks. A change after a transaction's last streamed row is left to
   * `#pollVisibility`, which `visibility: 'logged'` does without.
   */
  #describesChanges(): boolean {
    const { table, outboxes, server } = this.#session;
    if (outboxes !== null) return false;
    if (table === null) return true;
    const { messages, visibility } = this.#options.request.config;
    return !table.partitioned && messages === null && visibility !== 'logged' && server.version >= 150_000;
  }

  /** No Relation message announces a change that a transaction makes after its last streamed row. */
  async #pollVisibility(): Promise<void> {
    const { sql, identity, allowsExceptions } = this.#session;
    const snapshot = allowsExceptions ? null : await snapshotIfUnchanged(sql, identity);
    if (snapshot === null) await this.#check();
    else this.#visible = new TransactionSnapshot(snapshot);
  }

  async #check(): Promise<void> {
    const { request, sink, access } = this.#options;
    if (this.#session.outboxes !== null) await this.#outboxes.untilDue(access.signal);
    const { sql, identity } = this.#session;
    // The result does not cover anything that is decoded after the query is sent.
    const idle = this.#idle;
    const transaction = this.#transaction;
    const decoded = new Set(this.#unchecked);
    const { coverage, snapshot, clock, defective, changing } = await readCoverage(sql, this.#statement);
    const exceptions = this.#exceptions && (await countExceptions(sql, identity.publication));
    const isAlike =
      isPublishedAlike(identity, coverage) &&
      identity.storage === coverage.storage &&
      identity.partitions === coverage.partitions &&
      isDeepStrictEqual(exceptions, this.#exceptions);
    if (defective || !isAlike || (await this.#outboxes.hasChanged(this.#session))) {
      await this.#checkChange();
      return;
    }
    if (changing === 'publication') {
      if (this.#attempts === WARN_AFTER)
        request.log.warn(
          { publication: request.publication, ...openTransaction('pg_stat_activity') },
          'delivery waits for an open transaction that alters the publication',
        );
      return;
    }
    const checked = new TransactionSnapshot(snapshot);
    this.#checked = checked;
    this.#visible = checked;
    for (const context of this.#unchecked) {
      // The transaction that is replacing the table may be this one.
      const isChecked =
        context.xid === NO_TRANSACTION
          ? decoded.has(context)
          : checked.covers(context.xid) || (decoded.has(context) && changing === null);
      if (isChecked) this.#unchecked.delete(context);
    }
    if (clock > this.#readAt) this.#readAt = clock;
    // A transaction that replaces the table locks writers out until it is visible, so only idle progress can pass it.
    if (idle === null || changing === 'table' || transaction !== this.#transaction) return;
    if (this.#doubts !== null) return;
    if (this.#idle === idle) this.#idle = null;
    sink.passed(minLsn(idle, this.#gap?.at ?? idle), null);
  }

  async #checkChange(): Promise<void> {
    const { request, access } = this.#options;
    const { checkpoint } = this;
    const changed = await afterCatalogChange(this.#session, request, checkpoint.position, access.signal);
    const { session, exceptions, gap, doubts } = await checkContinuity(changed, request, checkpoint, access);
    this.#session = session;
    this.#exceptions = exceptions;
    this.#gap = gap;
    this.#doubts = doubts;
    // The table may have moved to another schema on the search path. A prepared statement cannot change its text.
    const text = coverageStatement(request.publication, session.table, session.server.version);
    if (text !== this.#statement.text)
      this.#statement = { name: `strandline_${String(session.clock)}`, text };
  }
}

/**
 * The check reads a catalog row for each table, so it is limited to a quarter of the time, with pauses of at most 50
 * ms.
 */
const PACE = { rest: 3, longest: 50 };

/** Notices changes to the tables of `outboxes`, at a rate that a server with thousands of tenants can afford. */
class OutboxesWatch {
  #dueAt = 0;

  async untilDue(signal: AbortSignal): Promise<void> {
    const wait = this.#dueAt - performance.now();
    if (wait >= 1) await pause(wait, signal);
  }

  async hasChanged({ sql, outboxes }: CheckedSession): Promise<boolean> {
    if (outboxes === null) return false;
    const began = performance.now();
    const fingerprint = await outboxes.coverage.fingerprint(sql);
    const written = await findWritten(sql, outboxes.missing);
    const ended = performance.now();
    this.#dueAt = ended + Math.min((ended - began) * PACE.rest, PACE.longest);
    return fingerprint !== outboxes.fingerprint || written.length > 0;
  }
}
