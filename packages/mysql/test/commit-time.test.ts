import { describe, expect, it } from 'vitest';
import { EVENT_TYPES } from '../src/protocol/binlog-events.js';
import { gtidCommitTime } from '../src/protocol/commit-time.js';

const SECONDS = 1_798_918_470;

/** The body of a GTID event with these times in microseconds. */
function plain(immediate: bigint, original?: bigint): Buffer {
  const times = original === undefined ? [immediate] : [immediate + 2n ** 55n, original];
  const body = Buffer.alloc(42 + 7 * times.length + 1);
  times.forEach((time, index) => body.writeBigUInt64LE(time, 42 + 7 * index));
  return body;
}

const timeOf = (type: number, body: Buffer): number | null => gtidCommitTime(type, body, 0, body.length);
const micros = (seconds: number): bigint => BigInt(seconds) * 1_000_000n + 999_999n;

/** One transaction with a tagged GTID, as MySQL 8.4 and its replica have logged it. */
const TAGGED = [
  '026e00000002f438dd02f00c8d0322c9037502810304f103000000020404060661626308240a280c7f1d0866581b64061099041293d009',
  '028000000002f438dd02f00c8d0322c9037502810304f103000000020404060661626308240a280c7f140469581b64060e7f1d0866581b640610a9041293d009',
].map((hex) => Buffer.from(hex, 'hex'));

describe('the commit time of a GTID event', () => {
  it.each([EVENT_TYPES.gtid, EVENT_TYPES.anonymousGtid])('of type %i is that of the first server', (type) => {
    expect(timeOf(type, plain(micros(SECONDS)))).toBe(SECONDS * 1_000);
    expect(timeOf(type, plain(micros(SECONDS + 60), micros(SECONDS)))).toBe(SECONDS * 1_000);
  });

  it('with a tag is that of the first server', () => {
    for (const body of TAGGED) expect(timeOf(EVENT_TYPES.taggedGtid, body)).toBe(SECONDS * 1_000);
  });

  it('is unknown if the first server did not record it, or the event is too short', () => {
    expect(timeOf(EVENT_TYPES.gtid, plain(micros(SECONDS), 0n))).toBeNull();
    expect(timeOf(EVENT_TYPES.gtid, Buffer.alloc(42))).toBeNull();
    expect(timeOf(EVENT_TYPES.taggedGtid, Buffer.from(TAGGED[0]?.subarray(0, 44) ?? []))).toBeNull();
  });
});
