import type { OnDoubt } from '@strandline/core';
import type { MysqlEvent, TransactionContext } from '../position/event.js';
import { ExecutedGtidTracker, type Flavour, type SplitGtid } from '../position/gtids.js';
import { compareFiles, formatPosition, WHOLE, type FilePosition } from '../position/position.js';
import {
  groupStartOf,
  isSame,
  type Decision,
  type GroupStart,
  type DumpPlan,
} from '../position/dump-plan.js';
import {
  DecidedPositions,
  FilePoint,
  pointBefore,
  TransactionPositions,
} from '../position/transaction-position.js';
import {
  EVENT_TYPES,
  HEADER_LENGTH,
  INSERT_ID,
  type BinlogEvent,
  type GtidEvent,
  type GtidListEvent,
  type IntVarEvent,
  type MariadbGtidEvent,
  type QueryEvent,
  type RotateEvent,
  type RowsEvent,
  type TableMapEvent,
  type TransactionStart,
  type XaPrepareEvent,
} from './binlog-events.js';
import type { DomainSequences } from './domain-sequences.js';
import { readLoadQuery } from './framing.js';
import { Group, type HeldRows } from './group.js';
import {
  damaged,
  gapError,
  incident,
  partialImage,
  purged,
  unknownEvent,
  unproven,
  type Gap,
} from './log-errors.js';
import type { LoggedStatement, OutboxTracker } from './outbox-tracker.js';
import { PreparedTransactions, type Prepared } from './prepared.js';
import type { LogRow, RowMapper } from './row-mapper.js';
import { canonicalXid, readStatement, type Statement } from './statements.js';

export interface AssemblerOptions {
  readonly flavour: Flavour;
  readonly server: string;
  readonly outbox: Pick<OutboxTracker, 'isOutbox' | 'apply' | 'renamed'>;
  /** The position that the dump continues, if it is in this server's files. */
  readonly resumesAt: FilePosition | null;
  /** Set for a MariaDB replica, and after a change of server. */
  readonly sequences: DomainSequences | null;
  /** Receives the position of an XA ROLLBACK of outbox rows. */
  readonly rollbacks?: { last: string | null } | undefined;
  readonly gtids: boolean;
  readonly reading: DumpPlan;
  /** The number of bytes read from the dump so far. */
  read(): number;
  /** The mapper for the layout in a table map, or why its rows cannot be decoded. */
  mapperFor(map: TableMapEvent, at: FilePosition): RowMapper | Gap;
  /** Returns true if the dump has been paused to look up the table's types. It then passes the table map again. */
  defers?(map: TableMapEvent, at: FilePosition): boolean;
  /** The server left out a replicated transaction after this position. */
  skipped(position: string, at: FilePosition): void;
  readonly onDoubt: OnDoubt;
  /** Whether a position is at or before the one from which the dump continues. */
  isSettled(position: string): boolean;
  /** Called for any other statement, such as DDL. Throws if the rows after it cannot be decoded. */
  statement(text: string, database: string, start: GroupStart): void;
}

interface AssemblerSink {
  /** The next row of a transaction that has committed. */
  event(event: MysqlEvent, context: TransactionContext): void;
  /** Everything up to the end of a transaction, or up to a point between two, has been handed over. */
  passed(point: PassedPoint): void;
  /** The dump must be replaced by one that starts elsewhere. */
  readAgain(reading: DumpPlan): void;
}

/**
 * File offsets are 32-bit numbers in the log and in the dump command. A transaction is never split over two files, so
 * its end can exceed that range. The limit leaves a margin, because a dump can lack the checksums.
 */
const REACHABLE = 0xf000_0000;

/** Formats its position on demand. */
export interface PassedPoint {
  position(ordinal: number): string;
}

/**
 * Assembles transactions from the events of one dump, and hands over only those that are known to have
 * committed:
 *
 *     between ──GTID / BEGIN──► open ──XID, COMMIT──► handed over, between
 *                                │ ──ROLLBACK──────► dropped, between
 *                                └──XA PREPARE─────► prepared ──XA COMMIT──► handed over
 *                                                             └─XA ROLLBACK─► dropped
 *
 * A transaction with too many rows to hold in memory is read a second time once its commit has been seen.
 */
export class Assembler {
  readonly #options: AssemblerOptions;
  readonly #sink: AssemblerSink;
  readonly #history: ExecutedGtidTracker | null;
  readonly #prepared = new PreparedTransactions();
  /** The end of the last event read. */
  #end: { readonly file: string; offset: number; begun: number | null } = {
    file: '',
    offset: 4,
    begun: null,
  };
  #group: Group | null = null;
  /** Set while the rows of a transaction are handed over as they arrive. */
  #context: TransactionContext | null = null;
  /** Bytes that were read before the transaction. */
  #readBefore = 0;
  /** The remaining offsets of this file are too large for a dump command. */
  #unreachable = false;
  /** The events being read have already been handed over. */
  #skipping: boolean;
  #stopped = false;
  /** The offset that follows the latest BEGIN. */
  #afterBegin = 0;
  /** The next statement generated an auto-increment value. */
  #generatedId = false;

  constructor(options: AssemblerOptions, sink: AssemblerSink) {
    const { reading, gtids, flavour } = options;
    this.#options = options;
    this.#sink = sink;
    this.#history = gtids ? new ExecutedGtidTracker(flavour, reading.start.executed) : null;
    this.#skipping = reading.proven !== null || reading.skipThrough !== null;
  }

  /** Handles an event that zongji has no class for. */
  raw(type: number, body: Buffer, nextPosition: number): void {
    if (type === EVENT_TYPES.incident) {
      // MariaDB logs an incident without a GTID, so a dump by GTID also sends those from before its start.
      const { resumesAt } = this.#options;
      const end = { file: this.#end.file, offset: nextPosition };
      if (resumesAt !== null && nextPosition > 0 && compareFiles(end, resumesAt) <= 0) return;
      throw incident(this.#at(), this.#position());
    }
    if (type !== EVENT_TYPES.loadQuery) throw unknownEvent(type, this.#at(), this.#position());
    this.#statement(readLoadQuery(body));
  }

  /** The error for an event that fails its checksum at this point of the dump. */
  damaged(): Error {
    return damaged(this.#transactionStart(), this.#position());
  }

  event(event: BinlogEvent): void {
    if (this.#stopped) return;
    switch (event.getTypeName()) {
      case 'WriteRows':
        this.#rows(event as RowsEvent);
        return;
      case 'TableMap':
        this.#tableMap(event as TableMapEvent);
        return;
      case 'Xid':
        this.#commit(event);
        return;
      case 'FramingGtid':
        this.#start(event as TransactionStart);
        return;
      case 'Begin':
        this.#afterBegin = event.nextPosition;
        this.#open().explicit = true;
        return;
      case 'Query':
        this.#query(event as QueryEvent);
        return;
      case 'Gtid':
        this.#begin((event as GtidEvent).gtid, false).committedAt = (event as GtidEvent).committedAt ?? null;
        return;
      case 'AnonymousGtid':
        this.#begin('', false).committedAt = (event as Partial<GtidEvent>).committedAt ?? null;
        return;
      case 'MariadbGtid':
        // MariaDB's GTID event is the BEGIN as well.
        this.#begin((event as MariadbGtidEvent).gtid, !(event as MariadbGtidEvent).standalone);
        return;
      case 'XaPrepare':
        this.#prepare(event as XaPrepareEvent);
        return;
      case 'Format':
        this.#enterFile(event);
        return;
      case 'Rotate':
        this.#rotate(event as RotateEvent);
        return;
      default:
        this.#other(event);
    }
  }

  #other(event: BinlogEvent): void {
    const type = event.getTypeName();
    if (type === 'IntVar') this.#generatedId ||= (event as IntVarEvent).type === INSERT_ID;
    if (type === 'MariadbGtidList')
      this.#options.sequences?.listed((event as GtidListEvent).gtids.map(({ gtid }) => gtid).join(','));
    if (this.#group === null) this.#idle(event);
  }

  #start({ start, gtid, isBegin, split, committedAt = null }: TransactionStart): void {
    // A dump by GTID leaves out transactions that were read before.
    this.#end.offset = Math.max(this.#end.offset, start);
    this.#begin(gtid, isBegin, split).committedAt = committedAt;
  }

  #begin(logged: string, explicit: boolean, split: SplitGtid | null = null): Group {
    this.#finishStandalone();
    // While gtid_mode is being changed, a dump by file meets GTIDs without knowing the set that they extend.
    const gtid = this.#history === null ? '' : logged;
    const step = gtid === '' ? undefined : this.#options.sequences?.step(gtid);
    if (step === 'broken') throw purged(`it continues with ${gtid}`, this.#position());
    const at = this.#at();
    if (step === 'skips') this.#options.skipped(this.#position(), at);
    const { proven } = this.#options.reading;
    const isProven = proven !== null && isSame(proven.group, { gtid, at });
    if (isProven) this.#skipping = false;
    const before = this.#history?.mark() ?? null;
    this.#readBefore = this.#options.read();
    this.#group = new Group(gtid, gtid === '' ? null : split, at, before, explicit, isProven ? proven : null);
    return this.#group;
  }

  /** A group with a single statement, such as DDL, has no commit event. The next group ends it. */
  #finishStandalone(): void {
    const group = this.#group;
    if (group === null) return;
    if (group.read > 0) throw this.#unproven();
    this.#close(group);
  }

  #tableMap(map: TableMapEvent): void {
    const group = this.#open();
    if (!this.#options.outbox.isOutbox({ schema: map.schemaName, name: map.tableName })) return;
    if (this.#options.defers?.(map, group.at) === true) return;
    const mapper = this.#options.mapperFor(map, group.at);
    if ('problem' in mapper) this.#stopAt(mapper);
    else group.map(map.tableId, mapper);
  }

  #rows(event: RowsEvent): void {
    const group = this.#open();
    const mapper = group.mapperOf(event.tableId);
    if (mapper === null) return;
    for (const index of mapper.needed) {
      const present = (event.columns_present_bitmap[index >> 3] ?? 0) & (1 << (index & 7));
      if (present !== 0) continue;
      this.#stopAt(partialImage(index));
      return;
    }
    group.timestamp = event.timestamp;
    if (group.proven === null) group.hold(mapper, event.rows, event.size);
    else this.#streamRows(group, mapper, event.rows);
  }

  /** Rows of a transaction that is known to have committed. */
  #streamRows(group: Group, mapper: RowMapper, rows: readonly LogRow[]): void {
    const decision = group.proven?.decision ?? null;
    this.#context ??=
      decision === null ? this.#positionsOf(group) : new DecidedPositions(this.#options.server, decision);
    for (const row of rows)
      if (group.countRow()) this.#sink.event(mapper.toEvent(row, this.#context, group.count), this.#context);
  }

  #query(event: QueryEvent): void {
    const statement = readStatement(event.query);
    if (statement.kind === 'begin') {
      this.#open().explicit = true;
      return;
    }
    this.#apply(statement, event);
  }

  #apply(statement: Statement, event: QueryEvent): void {
    switch (statement.kind) {
      case 'commit':
        if (this.#endsPlaceholder(event)) this.#options.skipped(this.#position(), this.#open().at);
        this.#commit(event);
        return;
      case 'rollback':
        this.#drop(event);
        return;
      case 'xaStart':
        this.#open().explicit = true;
        return;
      case 'xaEnd':
        return;
      case 'xaCommit':
        this.#decide(statement.xid, event, true);
        return;
      case 'xaRollback':
        this.#decide(statement.xid, event, false);
        return;
      case 'savepoint':
        this.#open().savepoint(statement.name);
        return;
      case 'rollbackTo':
        this.#rollbackTo(statement.name);
        return;
      default:
        this.#statement(event);
        this.#passStatement(event);
    }
  }

  /** A MySQL replica logs a transaction that it filtered or skipped as its GTID, BEGIN and COMMIT. */
  #endsPlaceholder({ nextPosition, size }: QueryEvent): boolean {
    const { gtid } = this.#open();
    const isReplicated = gtid.includes(':') && !gtid.startsWith(this.#options.server);
    // Apart from the COMMIT's own header, too few bytes follow the BEGIN to hold another event.
    return isReplicated && nextPosition - this.#afterBegin - size < 2 * HEADER_LENGTH;
  }

  #statement({ query, schema, statusVars }: Omit<LoggedStatement, 'generatedId' | 'place'>): void {
    const { outbox } = this.#options;
    const group = this.#open();
    const place = group.gtid || `${this.#options.server} ${group.at.file}:${String(group.at.offset)}`;
    const statement = { query, schema, statusVars, generatedId: this.#generatedId, place };
    const gap = outbox.apply(statement, (doubt) => {
      if (!this.#options.isSettled(this.#positionsOf(group).position(WHOLE))) this.#options.onDoubt(doubt);
    });
    this.#generatedId = false;
    if (gap !== null) this.#stopAt(gap);
    this.#options.statement(query, schema, group);
    this.#prepared.trackRename(outbox.renamed, group);
  }

  /** Throws, unless an operator has set the offset past this transaction. */
  #stopAt(gap: Gap): void {
    const after = this.#positionsOf(this.#open()).position(WHOLE);
    if (!this.#options.isSettled(after))
      throw gapError(gap, this.#transactionStart(), this.#position(), after);
  }

  /** A statement outside a transaction, such as DDL, is its own transaction. */
  #passStatement(event: BinlogEvent): void {
    const group = this.#open();
    if (group.explicit) return;
    this.#moveEnd(event);
    this.#close(group);
  }

  #commit(event: BinlogEvent): void {
    const group = this.#open();
    group.timestamp = event.timestamp;
    if (group.overflowed && !this.#skipping) {
      this.#readElsewhere({
        start: this.#prepared.resumeAt ?? pointBefore(group),
        proven: {
          group: groupStartOf(group),
          dropped: group.dropped,
          committedAt: commitTimeOf(group),
          decision: null,
        },
        skipThrough: null,
      });
      return;
    }
    const context = this.#positionsOf(group);
    this.#handOver(group.rows, context);
    this.#moveEnd(event);
    this.#close(group, context);
  }

  #readElsewhere(reading: DumpPlan): void {
    this.#stopped = true;
    this.#sink.readAgain(reading);
  }

  #drop(event: BinlogEvent): void {
    this.#moveEnd(event);
    if (this.#group !== null) this.#close(this.#group);
  }

  #prepare(event: XaPrepareEvent): void {
    const group = this.#open();
    const decision = group.proven?.decision ?? null;
    if (decision !== null) {
      this.#endOfDecided(decision);
      return;
    }
    if (event.onePhase) {
      this.#commit(event);
      return;
    }
    if (group.count > 0) this.#prepared.add(xidOf(event), group);
    this.#moveEnd(event);
    this.#close(group);
  }

  #decide(xid: string, event: BinlogEvent, committed: boolean): void {
    const group = this.#open();
    group.timestamp = event.timestamp;
    const prepared = this.#prepared.get(xid);
    if (prepared !== undefined && committed) {
      if (prepared.rows === null && !this.#skipping) {
        this.#readDecided(xid, prepared, group, event);
        return;
      }
      // Until its rows are settled, reading must resume at the XA PREPARE.
      this.#handOver(prepared.rows ?? [], this.#positionsOf(group));
    }
    const { rollbacks } = this.#options;
    if (prepared !== undefined && !committed && rollbacks !== undefined)
      rollbacks.last = this.#positionsOf(group).position(WHOLE);
    this.#prepared.delete(xid);
    this.#moveEnd(event);
    this.#close(group);
  }

  /** A committed XA transaction had too many rows to hold, so they are read again from the log. */
  #readDecided(xid: string, prepared: Prepared, group: Group, event: BinlogEvent): void {
    const from = this.#prepared.resumeAt ?? pointBefore(prepared);
    this.#prepared.delete(xid);
    this.#moveEnd(event);
    if (group.gtid !== '') this.#history?.add(group.gtid);
    const later = this.#prepared.resumeAt;
    const commit = groupStartOf(group);
    const end = this.#at();
    const next: DumpPlan =
      later === null
        ? { start: { at: end, executed: this.#history?.text ?? '' }, proven: null, skipThrough: null }
        : { start: later, proven: null, skipThrough: commit };
    const decision: Decision = {
      group: commit,
      executed: group.before?.text ?? '',
      timestamp: group.timestamp,
      committedAt: commitTimeOf(group),
      from,
      end,
      next,
      later,
    };
    this.#readElsewhere({
      start: this.#options.outbox.renamed ? from : pointBefore(prepared),
      proven: {
        group: groupStartOf(prepared),
        dropped: prepared.dropped,
        committedAt: decision.committedAt,
        decision,
      },
      skipThrough: null,
    });
  }

  #endOfDecided({ group, executed, end, next, later }: Decision): void {
    const { server } = this.#options;
    const { at, gtid } = group;
    const position =
      gtid === ''
        ? { server, at: end, ordinal: 0, gtid, executed: '', from: later }
        : { server, at, ordinal: WHOLE, gtid, executed, from: later };
    this.#sink.passed({ position: () => formatPosition(position) });
    this.#readElsewhere(next);
  }

  #rollbackTo(name: string): void {
    const group = this.#open();
    // On a second read, the rows that this rolls back are already known.
    if (group.proven !== null) return;
    if (!group.rollbackTo(name)) throw this.#unproven();
  }

  /** Hands over rows that committed. */
  #handOver(held: readonly HeldRows[], context: TransactionContext): void {
    if (this.#skipping) return;
    let ordinal = 0;
    for (const { mapper, rows } of held)
      for (const row of rows) this.#sink.event(mapper.toEvent(row, context, ++ordinal), context);
  }

  /** @param point the context with which the transaction's rows were handed over, if any */
  #close(group: Group, point?: PassedPoint): void {
    this.#group = null;
    this.#context = null;
    if (this.#history === null) {
      this.#passFilesAfter(group);
    } else if (group.gtid !== '') {
      this.#history.add(group.split ?? group.gtid);
      if (!this.#skipping) this.#sink.passed(point ?? this.#positionsOf(group));
    }
    const { skipThrough } = this.#options.reading;
    if (skipThrough !== null && isSame(skipThrough, group)) this.#skipping = false;
  }

  /** The log continues in another file. A transaction that is still open was cut off by a crash. */
  #rotate({ binlogName, position }: RotateEvent): void {
    if (this.#end.file !== '' && this.#end.file !== binlogName) this.#group = null;
    this.#end = { file: binlogName, offset: position, begun: null };
    this.#unreachable = false;
  }

  /** Each file begins with this event. A dump that starts in the middle of the file receives it too. */
  #enterFile({ timestamp, nextPosition }: BinlogEvent): void {
    this.#end.offset = Math.max(this.#end.offset, nextPosition);
    this.#end.begun = timestamp / 1_000;
  }

  /** Records progress at an event between transactions, such as a heartbeat. */
  #idle(event: BinlogEvent): void {
    if (event.nextPosition <= this.#end.offset) return;
    this.#moveEnd(event);
    if (this.#history === null) this.#passFiles();
  }

  /** If a transaction ends beyond the largest offset, reading resumes at its start and skips all of its rows. */
  #passFilesAfter(group: Group): void {
    const length = this.#options.read() - this.#readBefore;
    this.#unreachable ||= group.at.offset + length > REACHABLE;
    if (!this.#unreachable) this.#passFiles();
    else if (!this.#skipping) this.#sink.passed(this.#positionsOf(group));
  }

  #passFiles(): void {
    if (this.#skipping || this.#unreachable) return;
    this.#sink.passed(new FilePoint(this.#options.server, this.#at(), this.#prepared.resumeAt));
  }

  #moveEnd({ nextPosition }: BinlogEvent): void {
    if (nextPosition > 0) this.#end.offset = nextPosition;
  }

  #at(): FilePosition {
    const { file, offset, begun } = this.#end;
    return begun === null ? { file, offset } : { file, offset, begun };
  }

  #positionsOf(group: Group): TransactionContext {
    return new TransactionPositions(
      this.#options.server,
      group,
      group.timestamp,
      commitTimeOf(group),
      this.#prepared.oldest,
    );
  }

  /** The start of the current transaction, for errors. */
  #transactionStart(): FilePosition {
    return this.#group?.at ?? this.#at();
  }

  #position(): string {
    return formatPosition({
      server: this.#options.server,
      at: this.#transactionStart(),
      ordinal: 0,
      gtid: '',
      executed: this.#history?.text ?? '',
      from: this.#prepared.resumeAt,
    });
  }

  #open(): Group {
    return this.#group ?? this.#begin('', false);
  }

  #unproven(): Error {
    return unproven(this.#at(), this.#position());
  }
}

function commitTimeOf({ proven, committedAt, timestamp }: Group): number {
  return proven?.committedAt ?? committedAt ?? timestamp;
}

function xidOf({ xidFormatId, xidGtrid, xidBqual }: XaPrepareEvent): string {
  return canonicalXid(`X'${xidGtrid.toString('hex')}',X'${xidBqual.toString('hex')}',${String(xidFormatId)}`);
}
