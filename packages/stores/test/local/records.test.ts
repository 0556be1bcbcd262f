import type { Offset } from '@strandline/core';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { directoryName } from '../../src/local/pipeline-name.js';
import { decode, decodeReplaced, encode, encodeReplaced, encodeVacant } from '../../src/local/record.js';
import { OffsetsError } from '../../src/offsets-error.js';

const text = fc.oneof(
  fc.string({ unit: 'binary' }),
  fc.constantFrom('', '\0', '"', '[]', 'null', '🌊', '007', '__proto__'),
);
/** Sources choose the field names of an identity, and none uses `__proto__`. */
const identity = fc.dictionary(
  text.filter((name) => name !== '__proto__'),
  text,
  { maxKeys: 5, noNullPrototype: true },
);
const range = fc.record({ first: text, last: text });
const counter = fc.oneof(fc.maxSafeNat(), fc.constantFrom(0, 1, Number.MAX_SAFE_INTEGER));
const offset: fc.Arbitrary<Offset> = fc.record({
  identity,
  watermark: text,
  completed: fc.array(range, { maxLength: 40 }),
  epoch: counter,
  revision: counter,
  savedAt: text,
});

describe('file records survive a round trip', () => {
  it('an offset', async () => {
    await fc.assert(
      fc.property(text, offset, (pipeline, saved) => {
        const written = encode(pipeline, saved);
        expect(decode(written, pipeline, 'file')).toEqual({ offset: saved, vacant: false });
        expect(written.indexOf('\n')).toBe(written.length - 1);
      }),
    );
  });

  it('a vacant offset and a reset', async () => {
    await fc.assert(
      fc.property(text, offset, (pipeline, { epoch, savedAt, ...by }) => {
        const put = encodeVacant(pipeline, epoch, by, savedAt);
        const expected = { ...by, epoch, revision: 0, savedAt };
        expect(decode(put, pipeline, 'file')).toEqual({ offset: expected, vacant: true });
        const reset = encodeVacant(pipeline, epoch, null, savedAt);
        expect(decode(reset, pipeline, 'file')).toEqual({ offset: null, vacant: true });
      }),
    );
  });

  it('a replaced offset', async () => {
    await fc.assert(
      fc.property(text, fc.option(offset), text, (pipeline, saved, replacedAt) => {
        const written = encodeReplaced(pipeline, saved, replacedAt);
        const expected = saved && {
          identity: saved.identity,
          watermark: saved.watermark,
          completed: saved.completed,
        };
        expect(decodeReplaced(written, pipeline, 'file')).toEqual({ offset: expected, replacedAt });
      }),
    );
  });
});

describe('an offset file is corrupt', () => {
  /** Decodes the text. Any error must be `OFFSETS_CORRUPT`. */
  function outcome(written: string, pipeline: string): Offset | null | 'corrupt' {
    try {
      return decode(written, pipeline, 'file').offset;
    } catch (error) {
      expect(error).toBeInstanceOf(OffsetsError);
      expect(error).toMatchObject({ code: 'OFFSETS_CORRUPT' });
      return 'corrupt';
    }
  }

  it('if it is truncated anywhere', async () => {
    await fc.assert(
      fc.property(text, offset, fc.nat(), (pipeline, saved, at) => {
        const written = encode(pipeline, saved);
        expect(outcome(written.slice(0, at % (written.length - 1)), pipeline)).toBe('corrupt');
      }),
    );
  });

  it('if it holds arbitrary JSON or text', async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.json(), fc.string()), (written) => {
        expect(outcome(written, 'shop')).toBe('corrupt');
      }),
    );
  });

  it('if it belongs to another pipeline, whose directory name differs', async () => {
    const name = fc.string({ unit: 'binary', minLength: 1, maxLength: 300 });
    await fc.assert(
      fc.property(name, name, offset, (a, b, saved) => {
        if (a !== b) expect(outcome(encode(a, saved), b)).toBe('corrupt');
        expect(directoryName(a) === directoryName(b)).toBe(a === b);
        expect(directoryName(a)).toMatch(/^[a-z0-9_%~-]{1,200}$/);
      }),
    );
  });
});
