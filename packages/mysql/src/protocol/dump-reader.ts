import { MysqlSourceError } from '../config/errors.js';
import { EVENT_TYPES, HEADER, HEADER_LENGTH, isUnknown, type BinlogEvent } from './binlog-events.js';
import { uint16At, uint32At, uint8At } from './bytes.js';
import { CHECKSUM_LENGTH, ChecksumMismatch, hasValidChecksum } from './checksum.js';
import { gtidCommitTime } from './commit-time.js';
import type { BinlogEventFilter } from './event-filter.js';
import { Framing } from './framing.js';
import type { RawPacket } from './internals.js';
import { PlainRows } from './plain-rows.js';
import { bodyOf, headerOf, innerPacket, withoutExcess } from './raw-packet.js';
import { spatialAsBlob, TableMaps } from './table-maps.js';
import { expandPayload } from './transaction-payload.js';

/** The part of zongji that decodes packets. Decoded events return through `DumpReader.event`. */
export interface PacketLibrary {
  /** The checksum length that zongji assumes for every event, from the server's setting when the dump began. */
  readonly checksum: number;
  readonly isMariadb: boolean;
  /** Its table maps by table id. */
  readonly tableMap: Readonly<Record<number, unknown>>;
  readonly filter: Pick<BinlogEventFilter, 'drops'>;
  read(packet: RawPacket): void;
  /** Reading is paused or has ended. A getter would make V8 store this object, which each event reads, as a dictionary. */
  isHeld(): boolean;
}

interface DumpSink {
  /** One event, in stream order. */
  event(event: BinlogEvent): void;
  /** An event that zongji does not decode, such as LOAD DATA in statement format. */
  raw(type: number, body: Buffer, nextPosition: number): void;
  /** A format description has arrived, so the server has accepted the dump. */
  begun(): void;
}

/**
 * Handles each packet of a dump before zongji does. It verifies checksums, expands compressed transactions, drops other
 * tables' events, and decodes transaction boundaries, plain rows and repeated table maps. The rest goes to zongji.
 */
export class DumpReader {
  readonly #library: PacketLibrary;
  readonly #sink: DumpSink;
  readonly #framing = new Framing();
  readonly #tableMaps = new TableMaps();
  readonly #plainRows: PlainRows;
  /** The compressed transaction that is being expanded, one event at a time. */
  #inner: { readonly packet: RawPacket; readonly events: Generator<Buffer> } | null = null;
  /** The checksum length that the current file declares. */
  #checksum: number;
  /** The packet that zongji is decoding. */
  #decoding: RawPacket | null = null;
  /** The commit time in that packet, which zongji does not read. */
  #committedAt: number | null = null;
  #bytes = 0;
  #betweenFiles = true;

  constructor(library: PacketLibrary, sink: DumpSink) {
    this.#library = library;
    this.#sink = sink;
    this.#plainRows = new PlainRows(library.tableMap);
    this.#checksum = library.checksum;
  }

  /** The number of event bytes received so far. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Receives an event that zongji has decoded. */
  event(event: BinlogEvent): void {
    // Discard rows that were decoded from bytes beyond the packet.
    if (this.#decoding !== null && isOverrun(this.#decoding)) return;
    this.#tableMaps.read(event, this.#library.tableMap);
    this.#sink.event(
      this.#committedAt === null ? event : Object.assign(event, { committedAt: this.#committedAt }),
    );
  }

  /** The next packet of the dump, which holds an event. */
  read(packet: RawPacket): void {
    this.#bytes += packet.end - packet.offset;
    const header = headerOf(packet);
    const type = uint8At(packet.buffer, header + HEADER.type);
    this.#verify(packet, type);
    if (type === EVENT_TYPES.transactionPayload) {
      const kept = packet.clone();
      this.#inner = { packet: kept, events: expandPayload(bodyOf(kept, this.#checksum)) };
      this.resume();
      return;
    }
    if (type === EVENT_TYPES.formatDescription) {
      this.#tableMaps.clear();
      this.#library.read(packet);
      this.#sink.begun();
      return;
    }
    const isRaw = type === EVENT_TYPES.incident || type === EVENT_TYPES.loadQuery;
    if (isRaw || isUnknown(type, uint16At(packet.buffer, header + HEADER.flags)))
      this.#sink.raw(
        type,
        bodyOf(packet, this.#checksum),
        uint32At(packet.buffer, header + HEADER.nextPosition),
      );
    this.#decode(packet, type, this.#checksum);
  }

  /** By default the server sends events as they are on its disk, unchecked. */
  #verify(packet: RawPacket, type: number): void {
    // A file's first event names the checksum algorithm of the file. It follows a rotation: anywhere else, it is
    // another event with a damaged type.
    if (type === EVENT_TYPES.formatDescription && this.#betweenFiles)
      this.#checksum = packet.buffer[packet.end - CHECKSUM_LENGTH - 1] === 0 ? 0 : CHECKSUM_LENGTH;
    this.#betweenFiles =
      type === EVENT_TYPES.rotate || (this.#betweenFiles && type !== EVENT_TYPES.formatDescription);
    if (this.#checksum > 0 && !hasValidChecksum(packet.buffer, headerOf(packet), packet.end))
      throw new ChecksumMismatch('it does not match its checksum');
  }

  /** Continues with the events of a compressed transaction, one packet each, until reading is paused. */
  resume(): void {
    while (this.#inner !== null && !this.#library.isHeld()) {
      const { packet, events } = this.#inner;
      const next = events.next();
      if (next.done === true) {
        this.#inner = null;
        return;
      }
      const { checksum } = this.#library;
      const inner = innerPacket(packet, next.value, checksum);
      this.#decode(inner, next.value.readUInt8(HEADER.type), checksum);
    }
  }

  /** Decodes the event here if possible, and otherwise passes it to zongji. */
  #decode(packet: RawPacket, type: number, checksum: number): void {
    const end = packet.end - checksum;
    const header = headerOf(packet);
    const body = header + HEADER_LENGTH;
    if (this.#library.filter.drops(type, packet.buffer, body)) return;
    const event =
      this.#framing.read(packet.buffer, header, end) ??
      this.#plainRows.read(type, packet.buffer, header, end);
    if (event !== null) {
      this.#sink.event(event);
      return;
    }
    if (type === EVENT_TYPES.tableMap) {
      const known = this.#tableMaps.find(packet.buffer, body, end, this.#library.tableMap);
      if (known !== null) {
        this.#sink.event(known);
        return;
      }
      this.#tableMaps.expect(packet.buffer, body, end);
      if (this.#library.isMariadb) spatialAsBlob(packet.buffer, body, end);
    }
    const excess = checksum - this.#library.checksum;
    const given = excess === 0 ? packet : withoutExcess(packet, excess);
    this.#decoding = given;
    this.#committedAt = gtidCommitTime(type, packet.buffer, body, end);
    this.#library.read(given);
    this.#decoding = null;
    this.#committedAt = null;
    if (isOverrun(given)) throw overrun();
  }
}

/** zongji advances the packet's offset without checking its end, so a corrupt length moves the offset beyond it. */
function isOverrun({ offset, end }: RawPacket): boolean {
  return offset > end;
}

function overrun(): Error {
  return new MysqlSourceError(
    'MYSQL_DECODE',
    'A binlog event is shorter than its declared length.',
    'The stream stopped before its transaction. Start again, in case it was damaged ' +
      'in transit. If the file is damaged, connect to another server of the topology.',
  );
}
