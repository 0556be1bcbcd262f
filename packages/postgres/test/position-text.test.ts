import { SNAPSHOT_START, snapshotPosition } from '@strandline/source-kit';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { comparePositions, logPosition, parsePosition } from '../src/position/position.js';

interface LogPoint {
  readonly lsn: bigint;
  readonly ordinal: number;
}

/** Log positions that often share an LSN or an ordinal, and whose texts differ in length. */
const point: fc.Arbitrary<LogPoint> = fc.record({
  lsn: fc.oneof(
    fc.bigInt({ min: 0n, max: 0xffff_ffff_ffff_ffffn }),
    fc.constantFrom(9n, 10n, 15n, 16n, 255n, 256n, 0xffff_ffffn, 0x1_0000_0000n, 0xa_0000_0000n),
  ),
  ordinal: fc.oneof(fc.nat(12), fc.nat(2_000_000)),
});
const printed = ({ lsn, ordinal }: LogPoint): string => logPosition(lsn, ordinal);

/** A position as one number, which models the order. */
const rank = ({ lsn, ordinal }: LogPoint): bigint => (lsn << 64n) + BigInt(ordinal);

/** A text with one character removed, inserted or replaced. */
function damaged(text: fc.Arbitrary<string>): fc.Arbitrary<string> {
  return fc
    .tuple(
      text,
      fc.nat(),
      fc.constantFrom('', '0', '9', 'f', 'G', '/', ':', ';', '-', ' ', '"', ']'),
      fc.nat(1),
    )
    .map(([whole, at, put, left]) => {
      const from = at % (whole.length + 1);
      return whole.slice(0, from) + put + whole.slice(from + left);
    });
}

describe('the text of a position', () => {
  it('is unique to the position, and round-trips', async () => {
    await fc.assert(
      fc.property(point, point, (a, b) => {
        expect(printed(a) === printed(b)).toBe(rank(a) === rank(b));
        const again = parsePosition(printed(a));
        expect(again.kind === 'log' && printed(again)).toBe(printed(a));
      }),
    );
  });

  it('either parses to a position that round-trips, or is refused with PG_POSITION', async () => {
    const any = fc.oneof(
      fc.string({ unit: 'binary' }),
      fc.string({ unit: fc.constantFrom(...Array.from('0A/:f9-')), maxLength: 22 }),
      damaged(point.map(printed)),
      damaged(fc.array(fc.string()).map((row) => snapshotPosition(row))),
      damaged(fc.constant(SNAPSHOT_START)),
    );
    await fc.assert(
      fc.property(any, (text) => {
        let read;
        try {
          read = parsePosition(text);
        } catch (error) {
          expect(error).toMatchObject({ code: 'PG_POSITION' });
          return;
        }
        const again =
          read.kind === 'log'
            ? printed(read)
            : read.row === null
              ? SNAPSHOT_START
              : snapshotPosition(read.row);
        expect(parsePosition(again)).toEqual(read);
        if (read.kind === 'log') expect(text).toMatch(/^[\dA-Fa-f]{1,8}\/[\dA-Fa-f]{1,8}:\d+$/);
      }),
      { numRuns: 2_000 },
    );
  });
});

describe('the order of positions', () => {
  const any = fc.oneof(
    { weight: 5, arbitrary: point.map((at) => ({ text: printed(at), rank: rank(at) + 1n })) },
    { weight: 1, arbitrary: fc.constant({ text: SNAPSHOT_START, rank: 0n }) },
  );

  it('is the start snapshot first, then by LSN and ordinal', async () => {
    await fc.assert(
      fc.property(fc.array(any, { maxLength: 30 }), (points) => {
        const byModel = points.toSorted((a, b) => (a.rank < b.rank ? -1 : a.rank > b.rank ? 1 : 0));
        const sorted = points.map(({ text }) => text).sort((a, b) => comparePositions(a, b));
        expect(sorted).toEqual(byModel.map(({ text }) => text));
      }),
    );
  });

  it('is total and transitive', async () => {
    await fc.assert(
      fc.property(any, any, any, ({ text: a }, { text: b }, { text: c }) => {
        const [ab, ba] = [comparePositions(a, b), comparePositions(b, a)];
        expect(Math.sign(ab) + Math.sign(ba)).toBe(0);
        if (ab <= 0 && comparePositions(b, c) <= 0) expect(comparePositions(a, c)).toBeLessThanOrEqual(0);
      }),
    );
  });

  it('differs from the order of their texts', async () => {
    const asText = fc.property(point, point, (a, b) => rank(a) < rank(b) === printed(a) < printed(b));
    await expect(fc.assert(asText, { numRuns: 10_000 })).rejects.toThrow('Counterexample');
  });
});
