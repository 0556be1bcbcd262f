import type { MysqlClient } from '@strandline/sql';
import type { LiveLogOptions } from './live-log-options.js';
import { Assembler } from './assembler.js';
import { BinlogConnection } from './binlog-connection.js';
import { ChecksumMismatch } from './checksum.js';
import type { TableMapEvent } from './binlog-events.js';
import { DeclaredTypes } from './declared-types.js';
import { DomainSequences } from './domain-sequences.js';
import { SourceTracker } from './source-tracker.js';
import { REPAIR_ROWS } from '../config/remedies.js';
import { PositionOrder } from '../position/position-order.js';
import { parseExecuted } from '../position/gtids.js';
import { changed, changesLayout } from './layout-scan.js';
import { faultOf } from './log-errors.js';
import { compareFiles, formatPosition, type FilePosition } from '../position/position.js';
import type { GroupStart, DumpPlan } from '../position/dump-plan.js';
import { TableMappers } from './table-mappers.js';

/** Why a live log ended. */
interface Failure {
  readonly error: unknown;
}

interface Dump {
  readonly connection: BinlogConnection;
  readonly assembler: Assembler;
}

/**
 * Reads the binlog from a point until the first failure. That is usually one dump. A transaction with too many rows to
 * hold is read again by a new dump, once it is known to have committed.
 */
export class LiveLog {
  readonly #options: LiveLogOptions;
  readonly #sequences: DomainSequences | null;
  /** Set if the position is in the log of a MariaDB server that no longer replicates. See `LiveLogOptions.applied`. */
  readonly #promotedAt: string;
  #dump: Dump | null = null;
  #paused = false;
  readonly #session: MysqlClient;
  #failure: Failure | null = null;
  /** The dump waits for the declared types of a table map. */
  #lookingUp = false;
  readonly #closing = new AbortController();
  readonly #declared: DeclaredTypes | null;
  readonly #mappers: TableMappers;

  /** @param session is on the server to read, and stays open until `close` */
  constructor(options: LiveLogOptions, session: MysqlClient) {
    this.#session = session;
    const { facts, resumes, start } = options;
    this.#options = options;
    this.#declared = facts.flavour === 'mariadb' ? new DeclaredTypes(options, this.#closing.signal) : null;
    this.#mappers = new TableMappers(options, this.#declared);
    const changedServer = resumes !== undefined && resumes.server !== facts.server;
    const checksAll = changedServer || options.isReplica === true;
    this.#promotedAt = checksAll ? '' : (options.applied ?? '');
    this.#sequences =
      facts.flavour === 'mariadb' && (checksAll || this.#promotedAt !== '')
        ? new DomainSequences(start.executed, changedServer, checksAll ? null : facts.serverId)
        : null;
  }

  /** Resolves once the dump has begun, and rejects if the server refuses it. An earlier `pause` stays in effect. */
  async start(): Promise<void> {
    const { table, outboxes } = this.#options;
    for (const charsets of [table?.charsets, outboxes?.shared.charsets])
      if (charsets?.incomplete === true) await charsets.load(this.#session);
    await this.#declared?.start();
    if (this.#failure !== null) throw this.#failure.error;
    await this.#read({ start: this.#options.start, proven: null, skipThrough: null });
  }

  async #read(reading: DumpPlan): Promise<void> {
    const { facts, serverId, config, warnOnce } = this.#options;
    const { start } = reading;
    const outbox = new SourceTracker(this.#options, facts.flavour, warnOnce, config.stopsAtDrop);
    const assembler = this.#assemblerOf(reading, outbox, () => connection.read);
    const connection: BinlogConnection = new BinlogConnection(this.#session, {
      event: (event) => {
        assembler.event(event);
        if (this.#options.pending.full) this.pause();
      },
      raw: (type, body, nextPosition) => {
        assembler.raw(type, body, nextPosition);
      },
      ended: (error) => {
        // Ignore the end of a dump that has been replaced.
        if (this.#dump?.connection === connection)
          this.#fail(error instanceof ChecksumMismatch ? assembler.damaged() : error);
      },
    });
    this.#dump = { connection, assembler };
    if (this.#paused) connection.pause();
    await connection.start({
      serverId,
      executed: facts.gtids ? start.executed : null,
      file: start.at.file,
      offset: start.at.offset,
      wants: (schema, name) => outbox.mapped({ schema, name }),
      heartbeat: Math.min(config.silenceTimeout / 3, 10_000),
      silenceTimeout: config.silenceTimeout,
    });
  }

  #assemblerOf(reading: DumpPlan, outbox: SourceTracker, read: () => number): Assembler {
    const { facts, pending, resumes, rollbacks, onDoubt, filters = '' } = this.#options;
    return new Assembler(
      {
        flavour: facts.flavour,
        server: facts.server,
        outbox,
        resumesAt: resumes?.server === facts.server ? resumes.at : null,
        sequences: this.#sequences,
        onDoubt,
        skipped: (position, { file, offset }) => {
          onDoubt({
            name: `skipped transactions of ${facts.server} ${filters}`,
            // A promoted server's table has all the rows that still exist, so one comparison settles its time as a replica.
            ...(this.#promotedAt !== '' && { occurrence: this.#promotedAt }),
            // A filter leaves out transactions for as long as it is set. Without one, each is a decision of its own.
            order:
              filters + this.#promotedAt === ''
                ? file.padStart(255) + String(offset).padStart(20)
                : undefined,
            problem: `This server filters or skips replicated transactions, as after ${position}, and they may have inserted outbox rows.`,
            remedy: this.#promotedAt === '' ? 'Connect the pipeline to the primary.' : REPAIR_ROWS,
          });
        },
        rollbacks,
        gtids: facts.gtids,
        reading,
        read,
        mapperFor: (map, at) => this.#mappers.mapperFor(map, at),
        defers: (map, at) => this.#defers(map, at),
        isSettled: (position) =>
          resumes !== undefined &&
          new PositionOrder(facts.flavour).compare(position, formatPosition(resumes)) <= 0,
        statement: (statement, database, group) => {
          this.#refuseChange(statement, database, group);
          this.#declared?.statement(statement, database, group.at);
        },
      },
      {
        event: (event, context) => {
          pending.event(event, context);
        },
        passed: (point) => {
          pending.passed(point, null);
        },
        readAgain: (next) => {
          this.#readAgain(next);
        },
      },
    );
  }

  /** zongji decodes rows as they arrive, so none may arrive before the table's types are known. */
  #defers(map: TableMapEvent, at: FilePosition): boolean {
    const dump = this.#dump;
    const lookUp = dump && this.#mappers.lookUp(map, at);
    if (dump === null || lookUp === null) return false;
    this.#lookingUp = true;
    dump.connection.pause();
    lookUp
      .then(() => {
        dump.assembler.event(map);
        this.#lookingUp = false;
        if (!this.#paused) dump.connection.resume();
      })
      .catch((error: unknown) => {
        dump.connection.fail(error);
      });
    return true;
  }

  #readAgain(reading: DumpPlan): void {
    const former = this.#dump;
    this.#dump = null;
    former?.connection.close();
    if (this.#failure !== null) return;
    // `ended` also receives the failure.
    this.#read(reading).catch(() => undefined);
  }

  #fail(error: unknown): void {
    this.#failure ??= { error: faultOf(error) };
    this.#options.pending.wake();
  }

  get failure(): Failure | null {
    return this.#failure;
  }

  get paused(): boolean {
    return this.#paused;
  }

  pause(): void {
    this.#paused = true;
    this.#dump?.connection.pause();
  }

  resume(): void {
    this.#paused = false;
    if (!this.#lookingUp) this.#dump?.connection.resume();
  }

  close(): void {
    this.#failure ??= { error: new Error('Connection closed') };
    this.#closing.abort();
    this.#dump?.connection.close();
  }

  /**
   * Without column names in the log, rows after a change of the table can be decoded only if our definition includes it.
   */
  #refuseChange(statement: string, database: string, { gtid, at }: GroupStart): void {
    const { config, table, layouts, facts } = this.#options;
    if (config.metadata === 'full' || table === null || !changesLayout(table, statement, database)) return;
    const isKnown =
      layouts !== undefined &&
      (gtid === '' || facts.flavour === 'mariadb'
        ? compareFiles(at, layouts.at) < 0
        : parseExecuted(facts.flavour, layouts.executed).contains(gtid));
    if (!isKnown) throw changed(table, `at ${at.file}:${String(at.offset)}`);
  }
}
