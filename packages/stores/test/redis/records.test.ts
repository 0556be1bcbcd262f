import type { Bookmark, Offset } from '@strandline/core';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { decodeBookmark, encodeBookmark } from '../../src/redis/redis-bookmarks.js';
import {
  decode,
  decodeReplaced,
  encodeCompleted,
  encodeIdentity,
  encodeReplaced,
  type OffsetHash,
} from '../../src/redis/record.js';

/** Any text that has a UTF-8 encoding, which Redis requires. */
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
const range = fc.oneof(
  text.map((at) => ({ first: at, last: at })),
  fc.record({ first: text, last: text }),
);
const counter = fc.oneof(fc.maxSafeNat(), fc.constantFrom(0, 1, Number.MAX_SAFE_INTEGER));
const offset: fc.Arbitrary<Offset> = fc.record({
  identity,
  watermark: text,
  completed: fc.array(range, { maxLength: 40 }),
  epoch: counter,
  revision: counter,
  savedAt: text,
});

/** The fields of an offset's hash. */
function hashOf({ identity: of, watermark, completed, epoch, revision, savedAt }: Offset): OffsetHash {
  return {
    format: '1',
    identity: encodeIdentity(of),
    watermark,
    completed: encodeCompleted(completed),
    epoch: String(epoch),
    revision: String(revision),
    savedAt,
  };
}

const CORRUPT = expect.objectContaining({ code: 'OFFSETS_CORRUPT' }) as unknown;

/** Fails the property if `read` throws anything but `OFFSETS_CORRUPT`. */
function readOrCorrupt(read: () => unknown): void {
  try {
    read();
  } catch (error) {
    expect(error).toEqual(CORRUPT);
  }
}

describe('Redis records survive a round trip', () => {
  it('an offset', async () => {
    await fc.assert(
      fc.property(offset, (saved) => {
        expect(decode(hashOf(saved), 'key', 'redis')).toEqual(saved);
      }),
    );
  });

  it('a replaced offset', async () => {
    await fc.assert(
      fc.property(fc.option(offset), text, (saved, replacedAt) => {
        const texts = { format: '1', replaced: encodeReplaced(saved, replacedAt) };
        const expected = saved && {
          identity: saved.identity,
          watermark: saved.watermark,
          completed: saved.completed,
        };
        expect(decodeReplaced(texts, 'key', 'redis')).toEqual({ offset: expected, replacedAt });
      }),
    );
  });

  it('a bookmark', async () => {
    const bookmark: fc.Arbitrary<Bookmark> = fc.record({
      name: text,
      position: text,
      identity,
      committedAt: fc.option(text),
      createdAt: text,
    });
    await fc.assert(
      fc.property(bookmark, (made) => {
        expect(decodeBookmark(made.name, encodeBookmark(made), 'key', 'redis')).toEqual(made);
      }),
    );
  });
});

describe('a damaged record', () => {
  const fieldOf = fc.constantFrom(
    'format',
    'identity',
    'watermark',
    'completed',
    'epoch',
    'revision',
    'savedAt',
  );
  const value = fc.oneof(
    fc.constantFrom(null, '', '-1', '1e3', '0x10', '9'.repeat(17), '[1]', '[["a"]]', '{"a":1}', '[', 'null'),
    fc.string(),
    fc.json(),
  );

  it('is either decoded or reported as OFFSETS_CORRUPT', async () => {
    await fc.assert(
      fc.property(offset, fieldOf, value, (saved, name, bad) => {
        readOrCorrupt(() => decode({ ...hashOf(saved), [name]: bad }, 'key', 'redis'));
        readOrCorrupt(() => decodeReplaced({ format: '1', replaced: bad }, 'key', 'redis'));
        readOrCorrupt(() => decodeBookmark('name', bad ?? '', 'key', 'redis'));
      }),
      { numRuns: 1_000 },
    );
  });

  it.each(['identity', 'completed', 'epoch', 'revision', 'format'] as const)(
    'with an invalid %s is never decoded',
    async (name) => {
      const others = fc
        .oneof(fc.string({ minLength: 1 }), fc.json())
        .filter((bad) => !/^\s*(\d+|\[.*\]|\{.*\})\s*$/s.test(bad));
      await fc.assert(
        fc.property(offset, others, (saved, bad) => {
          expect(() => decode({ ...hashOf(saved), [name]: bad }, 'key', 'redis')).toThrow(CORRUPT);
        }),
      );
    },
  );
});
