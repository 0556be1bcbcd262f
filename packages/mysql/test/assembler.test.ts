import { describe, expect, it } from 'vitest';
import { Assembler, type AssemblerOptions, type PassedPoint } from '../src/protocol/assembler.js';
import {
  BoundaryEvent,
  InsertEvent,
  type BinlogEvent,
  type RotateEvent,
} from '../src/protocol/binlog-events.js';
import { WHOLE } from '../src/position/position.js';

const SERVER = 'a-server';

function rotate(binlogName: string): BinlogEvent {
  const event: RotateEvent = {
    binlogName,
    position: 4,
    timestamp: 0,
    nextPosition: 0,
    size: 0,
    getTypeName: () => 'Rotate',
  };
  return event;
}

const heartbeat = (nextPosition: number): BinlogEvent => ({
  timestamp: 0,
  nextPosition,
  size: 0,
  getTypeName: () => 'Heartbeat',
});

/** An insert of the row with this id, after its table map. */
function insert(id: string, nextPosition: number): BinlogEvent[] {
  const map = { ...heartbeat(0), tableId: 1, getTypeName: () => 'TableMap' };
  return [map, new InsertEvent(0, nextPosition, 10, 1, [[id]], Buffer.of(1))];
}

/** An assembler without GTIDs, the positions that it passes, and the ids that it hands over. */
function assemble(): {
  assembler: Assembler;
  passed: string[];
  ids: string[];
  read: (bytes: number) => void;
} {
  let read = 0;
  const ids: string[] = [];
  const passed: string[] = [];
  const options: AssemblerOptions = {
    flavour: 'mysql',
    server: SERVER,
    outbox: { isOutbox: () => true, apply: () => null, renamed: false },
    sequences: null,
    resumesAt: null,
    skipped: () => undefined,
    onDoubt: () => undefined,
    gtids: false,
    reading: { start: { at: { file: 'log.1', offset: 4 }, executed: '' }, proven: null, skipThrough: null },
    read: () => read,
    mapperFor: () => ({ needed: [0], toEvent: ([id]: [string]) => ({ id }) }) as never,
    isSettled: () => false,
    statement: () => undefined,
  };
  const assembler = new Assembler(options, {
    event: ({ id }) => ids.push(id),
    passed: (point: PassedPoint) => passed.push(point.position(WHOLE)),
    readAgain: () => undefined,
  });
  const account = (bytes: number): void => {
    read += bytes;
  };
  return { assembler, passed, ids, read: account };
}

describe('without GTIDs', () => {
  it('the end of a transaction is where reading resumes', () => {
    const { assembler, passed, read } = assemble();
    assembler.event(rotate('log.1'));
    assembler.event(new BoundaryEvent('Begin', 0, 200, 0));
    read(800);
    assembler.event(new BoundaryEvent('Xid', 0, 1_004, 0));
    expect(passed).toEqual([`${SERVER};log.1:1004;0;;;`]);
  });

  it('a transaction that the log ends with ROLLBACK is passed without its rows, and the next one is delivered', () => {
    const { assembler, passed, ids } = assemble();
    const rollback = { ...heartbeat(400), query: 'ROLLBACK', getTypeName: () => 'Query' };
    const log = [
      rotate('log.1'),
      ...[new BoundaryEvent('Begin', 0, 200, 0), ...insert('1', 300), rollback],
      ...[new BoundaryEvent('Begin', 0, 500, 0), ...insert('2', 600), new BoundaryEvent('Xid', 0, 700, 0)],
    ];
    for (const event of log) assembler.event(event);
    expect(ids).toEqual(['2']);
    expect(passed).toEqual([`${SERVER};log.1:400;0;;;`, `${SERVER};log.1:700;0;;;`]);
  });

  it.each([6_000_000_000, 2 ** 32 + 100, 2 ** 32 - 100])(
    'reading resumes at the start of a transaction of %d bytes whose end offset has wrapped around, and skips it',
    (bytes) => {
      const { assembler, passed, read } = assemble();
      assembler.event(rotate('log.1'));
      assembler.event(new BoundaryEvent('Begin', 0, 200, 0));
      read(bytes);
      assembler.event(new BoundaryEvent('Xid', 0, (4 + bytes) % 2 ** 32, 0));
      assembler.event(heartbeat((4 + bytes) % 2 ** 32));
      assembler.event(heartbeat(((4 + bytes) % 2 ** 32) + 60));
      expect(passed).toEqual([`${SERVER};log.1:4;${String(WHOLE)};;;`]);
      assembler.event(rotate('log.2'));
      assembler.event(new BoundaryEvent('Begin', 0, 200, 0));
      read(300);
      assembler.event(new BoundaryEvent('Xid', 0, 400, 0));
      expect(passed.at(-1)).toBe(`${SERVER};log.2:400;0;;;`);
    },
  );
});
