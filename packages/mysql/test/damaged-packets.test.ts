import * as fc from 'fast-check';
import { crc32 } from 'node:zlib';
import { StrandlineError } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { EVENT_TYPES, HEADER, HEADER_LENGTH, type BinlogEvent } from '../src/protocol/binlog-events.js';
import { DumpReader, type PacketLibrary } from '../src/protocol/dump-reader.js';
import type { RawPacket } from '../src/protocol/internals.js';
import { jsonText } from '../src/protocol/json-binary.js';
import { faultOf } from '../src/protocol/log-errors.js';
import { expandPayload } from '../src/protocol/transaction-payload.js';

/** An event with its own header, filled with random bytes. */
const event = fc.uint8Array({ maxLength: 300 }).map((body) => {
  const bytes = Buffer.concat([Buffer.alloc(HEADER_LENGTH), body]);
  bytes.writeUInt32LE(bytes.length, HEADER.length);
  bytes.writeUInt8(EVENT_TYPES.xid, HEADER.type);
  return bytes;
});

/** Length-encoded, below 2^16. */
function number(value: number): Buffer {
  return value < 251 ? Buffer.of(value) : Buffer.of(252, value & 0xff, value >> 8);
}

function field(type: number, value: number): Buffer {
  const bytes = number(value);
  return Buffer.concat([number(type), number(bytes.length), bytes]);
}

/** A zstd frame (RFC 8878) of raw blocks, or the uncompressed bytes. */
function body(content: Buffer, isZstd: boolean): Buffer {
  const frame: Buffer[] = [Buffer.from([0x28, 0xb5, 0x2f, 0xfd, 0xa0, 0, 0, 0, 0])];
  frame[0]?.writeUInt32LE(content.length, 5);
  for (let at = 0; at < content.length || at === 0; at += 100) {
    const block = content.subarray(at, at + 100);
    const header = Buffer.alloc(3);
    header.writeUIntLE((block.length << 3) | (at + 100 >= content.length ? 1 : 0), 0, 3);
    frame.push(header, block);
  }
  const payload = isZstd ? Buffer.concat(frame) : content;
  return Buffer.concat([
    field(1, payload.length),
    field(2, isZstd ? 0 : 255),
    field(3, content.length),
    Buffer.of(0),
    payload,
  ]);
}

function damaged(bytes: Buffer, at: number, byte: number, how: number): Buffer {
  const from = at % bytes.length;
  const [before, after] = [bytes.subarray(0, from), bytes.subarray(from + 1)];
  const mark = Buffer.of(byte);
  return Buffer.concat(
    [[before, mark, after], [before, after], [before, mark, bytes.subarray(from)], [before]][how] ?? [],
  );
}

const damage = fc.tuple(fc.nat(4_000), fc.nat(255), fc.nat(3));

/** The result of a call, or the StrandlineError that it throws. Any other error fails the property. */
function outcome<T>(call: () => T): T | StrandlineError {
  try {
    return call();
  } catch (error) {
    // `LiveLog` does the same with the error that ends its dump.
    const fault = faultOf(error);
    if (fault instanceof StrandlineError) return fault;
    throw fault;
  }
}

describe('a compressed transaction', () => {
  const transaction = fc.tuple(fc.array(event, { minLength: 1, maxLength: 6 }), fc.boolean());

  it('expands to its events', async () => {
    await fc.assert(
      fc.property(transaction, ([events, isZstd]) => {
        const expanded = [...expandPayload(body(Buffer.concat(events), isZstd))].map((each) =>
          Buffer.from(each),
        );
        expect(expanded).toEqual(events);
      }),
    );
  });

  it('is refused if it is truncated, so that no event is lost silently', async () => {
    await fc.assert(
      fc.property(transaction, fc.nat(4_000), ([events, isZstd], at) => {
        const whole = body(Buffer.concat(events), isZstd);
        const result = outcome(() => [...expandPayload(whole.subarray(0, at % whole.length))]);
        expect(result).toMatchObject({ code: 'MYSQL_DECODE' });
      }),
      { numRuns: 1_000 },
    );
  });

  it('if damaged, is refused or expands to events of their declared lengths', async () => {
    await fc.assert(
      fc.property(transaction, damage, ([events, isZstd], [at, byte, how]) => {
        const content = Buffer.concat(events);
        const result = outcome(() =>
          [...expandPayload(damaged(body(content, isZstd), at, byte, how))].map((each) => Buffer.from(each)),
        );
        if (result instanceof StrandlineError) expect(result.code).toBe('MYSQL_DECODE');
        else for (const each of result) expect(each.readUInt32LE(HEADER.length)).toBe(each.length);
      }),
      { numRuns: 2_000 },
    );
  });
});

/** A packet with an event, followed by other bytes in its buffer. */
function packetOf(bytes: Buffer, checksum: number): RawPacket {
  const buffer = Buffer.concat([Buffer.alloc(4 + 1), bytes, Buffer.alloc(checksum), Buffer.alloc(64, 0xee)]);
  if (checksum > 0) buffer.writeUInt32LE(crc32(bytes), 4 + 1 + bytes.length);
  const packet: RawPacket = {
    sequenceId: 0,
    numPackets: 1,
    buffer,
    start: 0,
    offset: 4,
    end: 4 + 1 + bytes.length + checksum,
    clone: () => ({ ...packet }),
  };
  return packet;
}

/** A reader whose fake library consumes a given number of bytes of each packet, and emits an event. */
function reading(
  library: Partial<PacketLibrary> & { readonly reads?: (packet: RawPacket) => number },
  checksum = 0,
) {
  const seen: BinlogEvent[] = [];
  const rows: BinlogEvent = { timestamp: 0, nextPosition: 0, size: 0, getTypeName: () => 'WriteRows' };
  const reader: DumpReader = new DumpReader(
    {
      checksum,
      tableMap: {},
      filter: { drops: () => false },
      isHeld: () => false,
      isMariadb: false,
      ...library,
      read: (packet) => {
        packet.offset += library.reads?.(packet) ?? packet.end - packet.offset;
        reader.event(rows);
      },
    },
    { event: (each) => seen.push(each), raw: () => undefined, begun: () => undefined },
  );
  return { reader, seen };
}

const rowsEvent = event.map((bytes) => {
  bytes.writeUInt8(30, HEADER.type); // WRITE_ROWS_EVENT
  return bytes;
});

describe('a packet of the dump', () => {
  it('is refused before its rows are emitted if zongji reads past its end', async () => {
    await fc.assert(
      fc.property(
        rowsEvent,
        fc.integer({ min: 1, max: 60 }),
        fc.constantFrom(0, 4),
        (bytes, beyond, checksum) => {
          const { reader, seen } = reading({ reads: ({ offset, end }) => end - offset + beyond }, checksum);
          const result = outcome(() => {
            reader.read(packetOf(bytes, checksum));
          });
          expect(result).toMatchObject({ code: 'MYSQL_DECODE' });
          expect(seen).toEqual([]);
        },
      ),
    );
  });

  it('is accepted with a correct checksum, and refused with any one bit flipped', async () => {
    await fc.assert(
      fc.property(rowsEvent, fc.nat(600), fc.nat(), (head, padding, bit) => {
        const bytes = Buffer.concat([head, Buffer.alloc(padding, bit)]);
        const { reader, seen } = reading({}, 4);
        reader.read(packetOf(bytes, 4));
        const packet = packetOf(bytes, 4);
        const at = 5 + ((bit >> 3) % (bytes.length + 4));
        packet.buffer.writeUInt8(packet.buffer.readUInt8(at) ^ (1 << (bit & 7)), at);
        expect(() => {
          reader.read(packet);
        }).toThrow(/checksum/);
        expect(seen).toHaveLength(1);
      }),
      { numRuns: 500 },
    );
  });

  it('is accepted if zongji reads all or part of it', async () => {
    await fc.assert(
      fc.property(rowsEvent, fc.nat(10), (bytes, left) => {
        const { reader, seen } = reading({ reads: ({ offset, end }) => end - offset - left });
        reader.read(packetOf(bytes, 0));
        expect(seen).toHaveLength(1);
      }),
    );
  });

  it('with a truncated GTID, BEGIN or commit event is decoded or refused', async () => {
    const types = fc.constantFrom(
      EVENT_TYPES.gtid,
      EVENT_TYPES.mariadbGtid,
      EVENT_TYPES.query,
      EVENT_TYPES.xid,
    );
    await fc.assert(
      fc.property(types, fc.uint8Array({ maxLength: 60 }), (type, content) => {
        const bytes = Buffer.concat([Buffer.alloc(HEADER_LENGTH), content]);
        bytes.writeUInt8(type, HEADER.type);
        bytes.writeUInt32LE(bytes.length, HEADER.length);
        const packet = packetOf(bytes, 0);
        // The buffer ends with the packet, so reading past its end throws.
        packet.buffer = packet.buffer.subarray(0, packet.end);
        const { reader, seen } = reading({});
        const result = outcome(() => {
          reader.read(packet);
        });
        if (result instanceof StrandlineError) expect([result.code, seen]).toEqual(['MYSQL_DECODE', []]);
        else expect(seen).toHaveLength(1);
      }),
      { numRuns: 2_000 },
    );
  });
});

describe('an error that ends a dump', () => {
  const withCode = (code: string, error: Error = new Error('x')): Error => Object.assign(error, { code });

  it.each<[string, unknown]>([
    ['a read beyond a buffer', withCode('ERR_OUT_OF_RANGE', new RangeError('out of range'))],
    ['a number beyond a buffer', withCode('ERR_BUFFER_OUT_OF_BOUNDS', new RangeError('outside'))],
    ['an invalid type', withCode('ERR_INVALID_ARG_TYPE', new TypeError('undefined'))],
    ['invalid compressed rows', Object.assign(withCode('Z_DATA_ERROR'), { errno: -3 })],
    ['a truncated compressed row', Object.assign(withCode('Z_BUF_ERROR'), { errno: -5 })],
    ['an error of zongji', new Error('Unknown column type')],
  ])('becomes a permanent MYSQL_DECODE: %s', (_, error) => {
    expect(faultOf(error)).toMatchObject({ code: 'MYSQL_DECODE', transient: false });
  });

  it.each<[string, unknown]>([
    ['ECONNRESET', withCode('ECONNRESET')],
    ['PROTOCOL_CONNECTION_LOST', withCode('PROTOCOL_CONNECTION_LOST')],
    ['an error of the server', Object.assign(withCode('ER_SERVER_SHUTDOWN'), { errno: 1053 })],
    ['silence', new Error('Connection lost: no response from the server for 30000 ms')],
  ])('is kept if it comes from the connection: %s', (_, error) => {
    expect(faultOf(error)).toBe(error);
  });
});

describe('binary JSON', () => {
  const samples = [
    '0000000400',
    '0200000400',
    '0c03e282ac',
    '0ff60402018005',
    '020200190005010005ffff',
    '000100110012000100050200610a6162636465666768696a',
    '0001000f000b0001000561020002000c0005ffff05ffff',
  ].map((hex) => Buffer.from(hex, 'hex'));

  it('if damaged, gives valid JSON or an error', async () => {
    await fc.assert(
      fc.property(fc.constantFrom(...samples), damage, (sample, [at, byte, how]) => {
        const bytes = damaged(sample, at, byte, how);
        let text: string;
        try {
          text = jsonText(bytes);
        } catch (error) {
          expect(error).toBeInstanceOf(Error);
          return;
        }
        expect(() => void JSON.parse(text)).not.toThrow();
      }),
      { numRuns: 5_000 },
    );
  });

  it.each([
    ['a text', '0c05616263'],
    ['a decimal', '0ff604020180'],
    ['an opaque value', '0ffc0561'],
    ['the name of a member', '00010012000b0005000403616263'],
  ])('is refused if %s is shorter than its declared length', (_, hex) => {
    expect(() => jsonText(Buffer.from(hex, 'hex'))).toThrow();
  });
});
