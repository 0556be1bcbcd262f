import { EVENT_TYPES } from './binlog-events.js';
import { uint16At, uint32At, uint8At } from './bytes.js';

/*
 * The header of a binlog event has the start of the statement that caused it, or whatever SET TIMESTAMP has chosen. Take an
 * INSERT that runs from 10:00 to 10:05, and commits by itself:
 *
 *     MySQL           All its headers say 10:00. The body of its GTID event has 10:05, also if that event is anonymous.
 *     MariaDB 11.8    The header of its last event, the Xid, says 10:05.
 *     MariaDB 10.11   Nothing says 10:05.
 *
 * A MySQL replica logs two times, its own and that of the first server. The second is the commit time, since all servers have it.
 */

/** Flags 1, UUID 16, number 8, logical clock 17 (libs/mysql/binlog/event/control_events.h). */
const FIRST_TIME = 42;
const TIME_LENGTH = 7;
/** The highest bit of the first time says that the second follows. */
const HAS_ORIGINAL = 0x80;

/** The fields of a tagged GTID event up to its times. Each is a number, except these two. */
const TAGGED = { uuid: 1, tag: 3, immediateTime: 6, originalTime: 7 } as const;
const UUID_LENGTH = 16;

/**
 * The commit time in the body of one of MySQL's GTID events, in Unix milliseconds. It is cut to whole seconds like the times in
 * the headers, so that most transactions have only one time. Null for other events, and if the first server did not record it.
 */
export function gtidCommitTime(type: number, bytes: Buffer, body: number, end: number): number | null {
  let micros = 0;
  if (type === EVENT_TYPES.gtid || type === EVENT_TYPES.anonymousGtid) micros = plainTime(bytes, body, end);
  else if (type === EVENT_TYPES.taggedGtid) micros = taggedTime(bytes.subarray(body, end));
  return micros === 0 ? null : Math.floor(micros / 1_000_000) * 1_000;
}

function plainTime(bytes: Buffer, body: number, end: number): number {
  let at = body + FIRST_TIME;
  if (at + TIME_LENGTH <= end && (uint8At(bytes, at + 6) & HAS_ORIGINAL) !== 0) at += TIME_LENGTH;
  if (at + TIME_LENGTH > end) return 0;
  return uint32At(bytes, at) + uint16At(bytes, at + 4) * 2 ** 32 + uint8At(bytes, at + 6) * 2 ** 48;
}

/** A version, a length and one more number, and then each field after its id (libs/mysql/serialization/readme.md). */
function taggedTime(body: Buffer): number {
  let at = 0;
  // The low one bits of the first byte count the further bytes, and the value follows them.
  const number = (): number => {
    let length = 1;
    while (length < 9 && ((body[at] ?? 0) >> (length - 1)) % 2 === 1) length += 1;
    let value = 0n;
    for (let index = length - 1; index >= 0; index -= 1)
      value = (value << 8n) + BigInt(body[at + index] ?? 0);
    at += length;
    return at > body.length ? 0 : Number(value >> BigInt(Math.min(length, 8)));
  };
  for (let skipped = 0; skipped < 3; skipped += 1) number();
  let time = 0;
  for (let field = number(); at < body.length && field <= TAGGED.originalTime; field = number()) {
    const value = number();
    if (field === TAGGED.uuid) for (let byte = 1; byte < UUID_LENGTH; byte += 1) number();
    else if (field === TAGGED.tag) at += value;
    else if (field >= TAGGED.immediateTime) time = value;
  }
  return time;
}
