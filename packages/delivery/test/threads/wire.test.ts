import { NO_COLUMNS, PermanentError, recordOf, restoreEvent, type OutboxEvent } from '@strandline/core';
import * as fc from 'fast-check';
import { describe, expect, it, test } from 'vitest';
import { readResult, writeResult, type CallResult } from '../../src/threads/wire/results.js';
import { ByteReader, ByteWriter } from '../../src/threads/wire/bytes.js';
import { CallReader, CallWriter } from '../../src/threads/wire/calls.js';
import { readEvent, writeEvent } from '../../src/threads/wire/events.js';
import { decodeThrown, encodeThrown } from '../../src/threads/wire/thrown.js';

/** Any JavaScript string, including NULs and lone surrogates. */
const anyText = fc.oneof(
  fc.string({ unit: 'binary' }),
  fc.string({ unit: fc.integer({ min: 0, max: 0xffff }).map((unit) => String.fromCharCode(unit)) }),
  fc.string({ minLength: 30, maxLength: 70 }),
  fc.string({ unit: fc.constantFrom('ä', 'ÿ', '\0', 'a'), minLength: 30, maxLength: 40 }),
);
const orNull = fc.option(anyText);
/** Only a few names, so that they repeat. */
const someName = fc.constantFrom('orders', 'orders-replay', 'mails');
/** No server has a column named `__proto__`. */
const columns = fc.dictionary(
  anyText.filter((name) => name !== '__proto__'),
  orNull,
  { maxKeys: 4, noNullPrototype: true },
);

const anyEvent: fc.Arbitrary<OutboxEvent> = fc
  .record({
    id: anyText,
    key: anyText,
    type: orNull,
    payloadText: orNull,
    headersText: orNull,
    payloadFormat: fc.constantFrom('json' as const, 'bytes' as const, 'text' as const),
    columns: fc.oneof(fc.constant(NO_COLUMNS), columns),
    position: anyText,
    table: anyText,
    transaction: fc.record({ id: anyText, ordinal: fc.nat(), commitTime: anyText }),
    bytes: fc.nat(),
  })
  .map((record) => restoreEvent(record));

function crossed(text: string | null): string | null {
  const writer = new ByteWriter(1);
  writer.nullableString(text);
  return new ByteReader(writer.take()).nullableString();
}

describe('a string survives encoding', () => {
  test.each([
    ['none', null],
    ['an empty one', ''],
    ['NULs', '\0\0'],
    ['a lone surrogate', '\ud800'],
    ['a long string with a lone surrogate', `${'a'.repeat(100)}\udc00${'ä'.repeat(100)}`],
    ['Latin-1, short', 'äöüÿ'],
    ['Latin-1, long', 'äöüÿ'.repeat(20)],
    ['characters beyond Latin-1', '日本語🙂'],
    ['a mebibyte', 'x'.repeat(1_048_576)],
    ['a mebibyte of pairs', '🙂'.repeat(524_288)],
  ])('%s', (_, text) => {
    expect(crossed(text)).toBe(text);
  });

  it('for arbitrary strings', async () => {
    await fc.assert(
      fc.property(orNull, (text) => {
        expect(crossed(text)).toBe(text);
      }),
    );
  });
});

describe('a call', () => {
  it('of a rebuild says whether it replaces a live delivery', () => {
    const run = {
      pipeline: 'p-replay',
      eventsOf: 'p',
      settledBefore: null,
      replayRun: { id: 'r', rebuilds: 'p', isRebuild: true as const, isOvertaken: true as const },
    };
    const writer = new CallWriter();
    for (const replay of [true, false, true])
      writer.add(
        { id: 1, scope: { ...run, replay }, handler: 0, attempt: 1, trace: null, events: [] },
        () => 0,
      );
    const reader = new CallReader(writer.take());
    const scopes = [1, 2, 3].map(() => reader.read(reader.next()).scope);
    expect(scopes).toMatchObject([run, run, run]);
    expect(scopes.map(({ replay }) => replay)).toEqual([undefined, false, undefined]);
  });

  it('keeps its scope and all fields of its events, and can be skipped', async () => {
    const calls = fc.array(
      fc.record({
        id: fc.nat(),
        handler: fc.nat(9),
        attempt: fc.nat(),
        scope: fc.record({
          pipeline: someName,
          eventsOf: someName,
          outboxServer: someName,
          settledBefore: orNull,
        }),
        trace: fc.option(
          fc.record({ traceparent: anyText, tracestate: fc.option(anyText, { nil: undefined }) }),
        ),
        events: fc.array(anyEvent, { minLength: 1, maxLength: 3 }),
        skipped: fc.boolean(),
      }),
      { maxLength: 6 },
    );
    await fc.assert(
      fc.property(calls, fc.integer({ min: 0, max: 15 }), (given, levels) => {
        const writer = new CallWriter(8);
        for (const { skipped: _, ...call } of given) writer.add(call, () => levels);
        expect(writer.length === 0).toBe(given.length === 0);
        if (writer.length === 0) return;
        const reader = new CallReader(writer.take());
        expect(reader.levels).toBe(levels);
        for (const { skipped, ...call } of given) {
          const id = reader.next();
          expect(id).toBe(call.id);
          if (skipped) {
            reader.skip();
            continue;
          }
          const { events, ...rest } = reader.read(id);
          expect({ ...rest, events: events.map(recordOf) }).toEqual({
            ...call,
            events: call.events.map(recordOf),
          });
        }
        expect(reader.atEnd).toBe(true);
      }),
      { numRuns: 50 },
    );
  });

  it('is not parsed, so invalid JSON throws only when the payload is read', () => {
    const event = restoreEvent({
      id: '1',
      key: 'a',
      type: null,
      payloadText: '{',
      payloadFormat: 'json',
      headersText: null,
      columns: NO_COLUMNS,
      position: '0/1:1',
      table: 'outbox',
      bytes: 400,
      transaction: { id: '7', ordinal: 1, commitTime: '2026-01-31T12:00:00.000000Z' },
    });
    const writer = new CallWriter();
    const scope = { pipeline: 'p', eventsOf: 'p', settledBefore: null };
    writer.add({ id: 1, scope, handler: 0, attempt: 1, trace: null, events: [event] }, () => 0);
    const reader = new CallReader(writer.take());
    const [read] = reader.read(reader.next()).events;
    expect(read?.payloadText).toBe('{');
    expect(() => read?.payload).toThrow(SyntaxError);
  });
});

test('an event that has reused an id keeps what ends its idempotency key', async () => {
  await fc.assert(
    fc.property(anyEvent, (event) => {
      const writer = new ByteWriter();
      writeEvent(writer, Object.assign(event, { reuse: '9b0531f52455' }));
      expect(readEvent(new ByteReader(writer.take())).reuse).toBe('9b0531f52455');
    }),
  );
});

describe('a call result', () => {
  test.each<CallResult>([
    { id: 1, kind: 'succeeded' },
    { id: 4_294_967_295, kind: 'not-called' },
  ])('$kind', (answer) => {
    const writer = new ByteWriter();
    writeResult(writer, answer);
    expect(readResult(new ByteReader(writer.take()))).toEqual(answer);
  });

  it('carries the error and the delay before the next attempt', () => {
    const writer = new ByteWriter();
    writeResult(writer, {
      id: 2,
      kind: 'failed',
      error: new Error('no'),
      notBefore: 1_500,
      rateLimited: 'pipeline',
    });
    expect(readResult(new ByteReader(writer.take()))).toMatchObject({
      id: 2,
      kind: 'failed',
      notBefore: 1_500,
      rateLimited: 'pipeline',
      error: new Error('no'),
    });
  });
});

describe('a thrown value', () => {
  const crossing = (thrown: unknown): unknown => decodeThrown(encodeThrown(thrown));

  it('keeps the name, message, code, stack, causes and plain fields of an error', () => {
    class ReceiverError extends Error {
      override readonly name = 'ReceiverError';
      readonly code = 'ECONNREFUSED';
      readonly status = 503;
      readonly transient = true;
      readonly response = { secret: 'x' };
    }
    const cause = Object.assign(new TypeError('deep'), { code: 7 });
    const thrown = new ReceiverError('shallow \ud800', { cause });
    const back = crossing(thrown);
    expect(back).toBeInstanceOf(Error);
    expect(back).toMatchObject({
      name: 'ReceiverError',
      message: 'shallow \ud800',
      code: 'ECONNREFUSED',
      status: 503,
      transient: true,
      stack: thrown.stack,
      cause: { name: 'TypeError', message: 'deep', code: 7, stack: cause.stack },
    });
    expect(back).not.toHaveProperty('response');
  });

  it('keeps the members of an AggregateError', () => {
    const back = crossing(new Error('fetch failed', { cause: new AggregateError([new Error('refused')]) }));
    expect(back).toMatchObject({ cause: { name: 'AggregateError', errors: [{ message: 'refused' }] } });
  });

  it('stays a PermanentError', () => {
    class GoneError extends PermanentError {}
    const back = crossing(new GoneError('gone', { cause: 'why' }));
    expect(back).toBeInstanceOf(PermanentError);
    expect(back).toMatchObject({ name: 'PermanentError', message: 'gone', cause: 'why' });
    expect(crossing(new Error('not so'))).not.toBeInstanceOf(PermanentError);
  });

  it('need not be an error', () => {
    for (const thrown of ['text', 7, true, null, { status: 503 }]) expect(crossing(thrown)).toEqual(thrown);
    expect(crossing(undefined)).toBe('undefined');
    expect(crossing(10n)).toMatch(/cannot be copied/);
  });

  it('may have throwing getters, circular causes or a huge message', () => {
    const hostile = new Error('x');
    const circle = new Error('circle');
    circle.cause = circle;
    Object.defineProperty(hostile, 'code', {
      get() {
        throw new Error('no code');
      },
      enumerable: true,
    });
    Object.defineProperty(hostile, 'name', { value: { not: 'a name' } });
    expect(crossing(hostile)).toMatchObject({ name: 'Error', message: 'x' });
    expect(crossing(circle)).toMatchObject({ message: 'circle', cause: { message: 'circle' } });
    expect(crossing(new Error('x'.repeat(1_000_000)))).toHaveProperty('message.length', 65_536);
  });
});
