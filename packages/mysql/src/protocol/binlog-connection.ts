import {
  MYSQL_SERVER,
  mysqlSession,
  mysqlErrorKind,
  reachedMysql,
  ServerChange,
  type MysqlClient,
} from '@strandline/sql';
import ZongJi from '@vlasky/zongji';
import type { Connection, RowDataPacket } from 'mysql2';
import { connectError } from '../connection/connect-errors.js';
import { EVENT_TYPES, HEADER, type BinlogEvent } from './binlog-events.js';
import { CHECKSUM_LENGTH } from './checksum.js';
import { DumpReader, type PacketLibrary } from './dump-reader.js';
import { BinlogEventFilter } from './event-filter.js';
import {
  checkPacket,
  clearPaused,
  controlOf,
  dumpConnectionOf,
  internalsOf,
  isPaused,
  libraryChanged,
  stopDump,
  stopGtidTracking,
  withLoggedColumns,
  type RawConnection,
  type RawPacket,
  type RawZongji,
} from './internals.js';
import { layoutMismatch } from './log-errors.js';
import { headerOf, isEvent } from './raw-packet.js';

interface BinlogListener {
  /** One event, in stream order. A throw ends the connection. */
  event(event: BinlogEvent): void;
  /** An event that zongji does not decode, such as LOAD DATA in statement format. */
  raw(type: number, body: Buffer, nextPosition: number): void;
  /** The connection has ended, whatever ended it. Called once. */
  ended(error: unknown): void;
}

interface BinlogStart {
  readonly serverId: number;
  /** A GTID set or position; null to start at file and offset. */
  readonly executed: string | null;
  readonly file: string;
  readonly offset: number;
  /** Whether the rows of a table are decoded. Called for each table map. */
  readonly wants: (schema: string, table: string) => boolean;
  /** Milliseconds between the heartbeats of an idle server. */
  readonly heartbeat: number;
  /** Milliseconds of silence after which the connection fails. Time spent paused does not count. */
  readonly silenceTimeout: number;
}

/** zongji's error, which has no code, for a table map with more columns than the catalog. */
const COLUMN_DROPPED = 'schema changed between binlog event and metadata fetch';

/** Milliseconds. */
const LONGEST_CHECK_INTERVAL = 1_000;

const ADDRESS = "the source's address";

const EOF_MARKER = 0xfe;
const EOF_LENGTH = 9;
/** The longest that a paused socket may keep the server waiting, in seconds (a year is the server's own limit). */
const NET_WRITE_TIMEOUT = 31_536_000;

/**
 * One binlog dump. zongji provides the dump command, the framing and the decoding. This class ends the dump at the first
 * error (zongji would continue), expands compressed transactions, verifies checksums, requests heartbeats and detects a
 * silent connection.
 */
export class BinlogConnection {
  readonly #zongji: ZongJi;
  readonly #listener: BinlogListener;
  readonly #session: MysqlClient;
  #isOnServer = false;
  /** Set once zongji has connected. */
  #raw: RawZongji | null = null;
  /** Pauses or resumes the socket according to `#paused` and `#lookingUp`. */
  #setFlow: () => void = () => undefined;
  /** The consumer's buffer is full. */
  #paused = false;
  /** zongji is querying a table's columns, and would lose packets that arrived meanwhile. */
  #lookingUp = false;
  #reader: DumpReader | null = null;
  /** `checkPacket` has passed. */
  #checked = false;
  #ended = false;
  /** A packet has arrived since the last silence check. A flag is cheaper than reading the clock for each packet. */
  #heard = false;
  #hasBegun = false;
  #begun: () => void = () => undefined;
  #failed: (error: unknown) => void = () => undefined;
  #heardAt = performance.now();
  #timer: NodeJS.Timeout | undefined;

  /** @param session is on the server to read, and stays open until the dump has ended */
  constructor(session: MysqlClient, listener: BinlogListener) {
    this.#session = session;
    this.#listener = listener;
    this.#zongji = new ZongJi(controlOf(session));
    this.#zongji.on('error', (error: unknown) => {
      const isDropped = String(error).includes(COLUMN_DROPPED);
      // The session can be older than a change of the password.
      if (this.#raw === null && mysqlErrorKind(error) === 'login') this.fail(connectError(error, ADDRESS));
      else this.fail(isDropped ? layoutMismatch('has more columns than the table', error) : error);
    });
    this.#zongji.on('binlog', (event: BinlogEvent) => {
      this.#reader?.event(event);
    });
  }

  /**
   * Starts the dump, and resolves once the server has sent the first format description, which it does at once. Rejects
   * if the server refuses, or the connection fails or stays silent.
   */
  async start(start: BinlogStart): Promise<void> {
    if (this.#ended) throw new Error('Connection closed');
    const begun = new Promise<void>((resolve, reject) => {
      this.#begun = resolve;
      this.#failed = reject;
    });
    this.#zongji.once('ready', () => {
      try {
        this.#prepare(start);
      } catch (error) {
        this.fail(error);
      }
    });
    this.#timer = setInterval(
      () => {
        this.#checkSilence(start.silenceTimeout);
        this.#unblockStart();
      },
      Math.min(start.silenceTimeout / 4, LONGEST_CHECK_INTERVAL),
    );
    this.#zongji.start({
      serverId: start.serverId,
      ...(start.executed === null
        ? { filename: start.file, position: start.offset }
        : { gtidSet: start.executed }),
    });
    this.#session.negotiate(dumpConnectionOf(this.#zongji));
    await begun;
  }

  get paused(): boolean {
    return this.#paused;
  }

  /** The number of event bytes received so far. */
  get read(): number {
    return this.#reader?.bytes ?? 0;
  }

  pause(): void {
    if (this.#paused) return;
    this.#paused = true;
    if (this.#hasBegun) this.#setFlow();
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    this.#heardAt = performance.now();
    if (this.#hasBegun) this.#setFlow();
  }

  /** Closes the connection at once. Nothing after the failure is read. */
  fail(error: unknown): void {
    if (this.#ended) return;
    this.#ended = true;
    clearInterval(this.#timer);
    stopDump(this.#zongji, this.#isOnServer);
    this.#listener.ended(error);
    this.#failed(error);
  }

  close(): void {
    this.fail(new Error('Connection closed'));
  }

  /** Runs periodically. A packet that arrived since the previous check counts as having arrived now. */
  #checkSilence(silenceTimeout: number): void {
    const now = performance.now();
    if (this.#heard) this.#heardAt = now;
    this.#heard = false;
    // A paused socket is expected to be silent. A pause takes effect only once the dump has begun.
    if (this.#paused && this.#hasBegun) return;
    const silence = now - this.#heardAt;
    if (silence < silenceTimeout) return;
    this.fail(
      new Error(`Connection lost: no response from the server for ${String(Math.round(silence))} ms`),
    );
  }

  /** A dump that was requested and has not begun may be waiting for its predecessor. */
  #unblockStart(): void {
    if (this.#ended || this.#hasBegun || this.#raw?.isMariaDb !== true) return;
    // After a failure the next check tries again, until the silence ends this connection.
    killBlockedDumps(this.#session.driverConnection).catch(() => undefined);
  }

  /** The server has accepted the dump, so a requested pause can now take effect. */
  #begin(): void {
    if (this.#ended || this.#hasBegun) return;
    this.#hasBegun = true;
    this.#begun();
    if (this.#paused) this.#setFlow();
  }

  /** Runs before the dump command: queries that are issued in the `ready` event are queued in front of it. */
  #prepare({ heartbeat, wants }: BinlogStart): void {
    const raw = internalsOf(this.#zongji);
    const { connection } = raw;
    this.#raw = raw;
    stopGtidTracking(raw);
    const nanoseconds = String(Math.round(heartbeat * 1e6));
    // If binlog_checksum is NONE, zongji sets nothing, and the server then refuses older files that have checksums.
    const checksum = raw.useChecksum ? 'CRC32' : 'NONE';
    const setting =
      `@source_binlog_checksum = '${checksum}', @master_binlog_checksum = '${checksum}', ` +
      `@source_heartbeat_period = ${nanoseconds}, @master_heartbeat_period = ${nanoseconds}, ` +
      `session net_write_timeout = ${String(NET_WRITE_TIMEOUT)}`;
    for (const sql of mysqlSession(setting))
      connection.query(sql, (error: unknown) => {
        if (error !== null && error !== undefined) this.fail(error);
        else if (!this.#checked) this.fail(libraryChanged("mysql2's connection does not call handlePacket"));
      });
    // When an address moves, two logins can reach different servers, and only the session's was checked.
    connection.query(MYSQL_SERVER, (error, rows) => {
      this.#isOnServer = !error && reachedMysql(rows).server === this.#session.session.server;
      if (!this.#isOnServer) this.fail(error ?? connectError(new ServerChange(), ADDRESS));
    });
    connection.on('end', () => {
      this.fail(new Error('Connection lost: the server ended the binlog stream'));
    });
    this.#takeOverFlow(connection);
    this.#interceptPackets(raw, new BinlogEventFilter(raw.tableMap, wants));
    this.#heardAt = performance.now();
  }

  /** zongji also pauses and resumes the connection. Neither side may undo the other's pause. */
  #takeOverFlow(connection: RawConnection): void {
    const pause = connection.pause.bind(connection);
    const resume = connection.resume.bind(connection);
    this.#setFlow = () => {
      if (this.#ended) return;
      if (this.#paused || this.#lookingUp) {
        pause();
        return;
      }
      // The rest of a compressed transaction precedes the packets that are queued.
      clearPaused(connection);
      this.#read(null, this.#reader);
      if (!this.#isHeld(connection)) resume();
    };
    connection.pause = () => {
      this.#lookingUp = true;
      this.#setFlow();
    };
    connection.resume = () => {
      this.#lookingUp = false;
      this.#setFlow();
    };
  }

  #isHeld(connection: RawConnection): boolean {
    return this.#ended || isPaused(connection);
  }

  /** Passes each packet of the dump to a `DumpReader` before zongji sees it. */
  #interceptPackets(raw: RawZongji, filter: BinlogEventFilter): void {
    const { connection } = raw;
    const handlePacket = connection.handlePacket.bind(connection);
    const handle = (packet: RawPacket): void => {
      // Inserting and dropping packets breaks the sequence numbers. The socket still guarantees the order.
      connection.sequenceId = packet.sequenceId;
      handlePacket(packet);
    };
    const reader = this.#readerOf(raw, filter, handle);
    this.#reader = reader;
    let dumping = false;
    connection.handlePacket = (packet) => {
      this.#heard = true;
      // Further packets may have arrived in the same chunk as the one that failed.
      if (this.#ended) return;
      // A paused connection queues the packet, and passes it here again later.
      if (packet === undefined || this.#isHeld(connection)) {
        handlePacket(packet);
        return;
      }
      if (!dumping) {
        if (!this.#passesCheck(raw, packet)) return;
        dumping = isEvent(packet);
      }
      const marker = packet.buffer[packet.offset];
      if (!dumping) handlePacket(packet);
      else if (marker === 0) this.#read(packet, reader);
      else if (marker === EOF_MARKER && packet.end - packet.offset < EOF_LENGTH)
        this.fail(new Error('Connection lost: the server ended the binlog stream'));
      else handle(packet);
    };
  }

  /** Checks the libraries with the first packet, which is the reply to the SET statement before the dump. */
  #passesCheck(raw: RawZongji, packet: RawPacket): boolean {
    try {
      if (!this.#checked) checkPacket(raw, packet);
      this.#checked = true;
    } catch (error) {
      this.fail(error);
    }
    return this.#checked;
  }

  /** Reads a packet, or continues with the previous one. Any error ends the connection. */
  #read(packet: RawPacket | null, reader: DumpReader | null): void {
    try {
      if (packet === null) reader?.resume();
      else reader?.read(packet);
    } catch (error) {
      this.fail(error);
    }
  }

  #readerOf(raw: RawZongji, filter: BinlogEventFilter, handle: (packet: RawPacket) => void): DumpReader {
    const { connection } = raw;
    const library: PacketLibrary = {
      checksum: raw.useChecksum ? CHECKSUM_LENGTH : 0,
      isMariadb: raw.isMariaDb,
      tableMap: raw.tableMap,
      filter,
      isHeld: () => this.#isHeld(connection),
      read: (packet) => {
        if (packet.buffer[headerOf(packet) + HEADER.type] !== EVENT_TYPES.tableMap) handle(packet);
        else
          withLoggedColumns(raw, () => {
            handle(packet);
          });
      },
    };
    return new DumpReader(library, {
      event: (event) => {
        // This runs in zongji's callback, which would continue after an error.
        if (this.#ended) return;
        try {
          this.#listener.event(event);
        } catch (error) {
          this.fail(error);
        }
      },
      raw: (type, body, nextPosition) => {
        this.#listener.raw(type, body, nextPosition);
      },
      begun: () => {
        this.#begin();
      },
    });
  }
}

/** This user's sessions that the server is ending but that are blocked in a write. A dump has no statement text. */
const BLOCKED = `select id from information_schema.processlist
  where command = 'Killed' and state = 'Writing to net' and info is null and user = substring_index(user(), '@', 1)`;

/**
 * MariaDB starts a dump only after the previous one with its server id has ended, and marks that one as killed without
 * closing its socket. If its reader is unreachable, it stays blocked in a write until TCP gives up. KILL closes the socket.
 */
async function killBlockedDumps(connection: Connection): Promise<void> {
  const sql = connection.promise();
  const [rows] = await sql.query<RowDataPacket[]>(BLOCKED);
  for (const { id } of rows) await sql.query(`kill ${String(Number(id))}`);
}
