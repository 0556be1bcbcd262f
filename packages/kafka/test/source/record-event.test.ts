import { isUndeliverable } from '@strandline/core';
import { describe, expect, it } from 'vitest';
import { parseKafkaOptions, type KafkaOptions } from '../../src/source/config.js';
import { RecordMapper, type RecordEvent } from '../../src/source/record-event.js';
import type { KafkaRecord } from '../../src/source/wire/record-batch.js';

const NOT_UTF8 = Buffer.from([0xff, 0x00, 0x31]);
const bytes = (text: string): Buffer => Buffer.from(text);

function eventOf(record: Partial<KafkaRecord>, options: Partial<KafkaOptions> = {}): RecordEvent {
  const mapper = new RecordMapper(parseKafkaOptions({ brokers: 'kafka', topic: 'orders', ...options }));
  const event = mapper.event(2, {
    offset: 7,
    timestamp: 1_700_000_000_123,
    key: bytes('42'),
    value: bytes('{"n":1}'),
    headers: [],
    ...record,
  });
  if (isUndeliverable(event)) throw event.undeliverable('');
  return event;
}

describe('a record as an event', () => {
  it('takes its id and transaction from its position, and its commit time from its timestamp', () => {
    const event = eventOf({});
    expect(event).toMatchObject({
      id: 'orders/2/7',
      key: '42',
      type: null,
      position: '2:7',
      table: 'orders',
    });
    expect(event.transaction).toEqual({
      id: '2:7',
      ordinal: 1,
      commitTime: '2023-11-14T22:13:20.123000Z',
    });
    expect([event.payload, event.payloadText, event.payloadFormat]).toEqual([{ n: 1 }, '{"n":1}', 'json']);
    expect([event.headersText, event.headers]).toEqual([null, {}]);
  });

  it('takes its id and type from the last header of each name', () => {
    const headers = [
      ['id', bytes('old')],
      ['id', bytes('e-1')],
      ['eventType', bytes('placed')],
      ['trace', bytes('x')],
    ] as const;
    const event = eventOf({ headers });
    expect([event.id, event.type]).toEqual(['e-1', 'placed']);
    expect(event.headers).toEqual({ id: 'e-1', eventType: 'placed', trace: 'x' });
    expect(eventOf({ headers }, { record: { id: 'trace', type: 'kind' } })).toMatchObject({
      id: 'x',
      type: null,
    });
  });

  it('keeps headers that are null, not UTF-8, or named like a member of Object.prototype', () => {
    const { headers, headersText } = eventOf({
      headers: [
        ['none', null],
        ['bytes', NOT_UTF8],
        ['__proto__', bytes('p')],
        ['constructor', bytes('c')],
      ],
    });
    expect(headersText).toBe('{"none":null,"bytes":"0xff0031","__proto__":"p","constructor":"c"}');
    expect(Object.keys(headers)).toEqual(['none', 'bytes', '__proto__', 'constructor']);
    expect(Object.getPrototypeOf(headers)).toBe(Object.prototype);
  });

  it('has a distinct id even if its id header is empty, null or not UTF-8', () => {
    expect(eventOf({ headers: [['id', null]] }).id).toBe('orders/2/7');
    expect(eventOf({ headers: [['id', bytes('')]] }).id).toBe('orders/2/7');
    expect(eventOf({ headers: [['id', NOT_UTF8]] }).id).toBe('0xff0031');
    expect(eventOf({ headers: [['id', Buffer.from([0xfe])]] }).id).toBe('0xfe');
  });

  it('has a distinct key for any bytes', () => {
    expect(eventOf({ key: NOT_UTF8 }).key).toBe('0xff0031');
    expect(eventOf({ key: bytes('') }).key).toBe('');
    expect(eventOf({ key: Buffer.from([0xff]) }).key).not.toBe(eventOf({ key: Buffer.from([0xfe]) }).key);
  });

  it('without a key is refused, or has a strand of its own', () => {
    expect(() => eventOf({ key: null })).toThrow(
      expect.objectContaining({ code: 'KAFKA_NULL_KEY', position: '2:7' }),
    );
    expect(eventOf({ key: null }, { nullKey: 'unordered' }).key).toBe('unordered:2:7');
  });

  it('has a value that is null, text or bytes', () => {
    expect(eventOf({ value: null })).toMatchObject({ payload: null, payloadText: null });
    expect(eventOf({ value: bytes('ä') }, { record: { payloadFormat: 'text' } }).payload).toBe('ä');
    const { payload, payloadText } = eventOf({ value: NOT_UTF8 }, { record: { payloadFormat: 'bytes' } });
    expect([payload, payloadText]).toEqual([NOT_UTF8, '0xff0031']);
  });

  it('is undeliverable if its value is not UTF-8', () => {
    for (const payloadFormat of ['json', 'text'] as const) {
      expect(() => eventOf({ value: NOT_UTF8 }, { record: { payloadFormat } })).toThrow(
        expect.objectContaining({ code: 'KAFKA_RECORD', position: '2:7' }),
      );
    }
  });

  it('is dated 1970 if its timestamp is missing or out of range', () => {
    for (const timestamp of [-1, 2 ** 60])
      expect(eventOf({ timestamp }).transaction.commitTime).toBe('1970-01-01T00:00:00.000000Z');
  });

  it('counts its payload in its size', () => {
    expect(eventOf({ value: bytes('x'.repeat(10_000)) }).bytes).toBeGreaterThan(20_000);
  });
});

describe('an id and a type at a path in the value', () => {
  const options = { record: { id: { path: 'meta.id' }, type: { path: 'type' } } };

  it('are read exactly, and the position replaces a missing id', () => {
    const value = bytes('{"meta":{"id":9007199254740993},"type":"placed"}');
    expect(eventOf({ value }, options)).toMatchObject({ id: '9007199254740993', type: 'placed' });
    expect(eventOf({}, options)).toMatchObject({ id: 'orders/2/7', type: null });
  });

  it('make a record that is not JSON undeliverable', () => {
    expect(() => eventOf({ value: bytes('{') }, options)).toThrow(
      /Cannot read the id of the record orders\/2\/7/,
    );
  });
});
