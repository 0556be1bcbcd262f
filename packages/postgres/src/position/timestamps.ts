import { integerText } from '@strandline/core';

/** Microseconds between the Unix epoch and the Postgres epoch, 2000-01-01 UTC. */
const POSTGRES_EPOCH_MICROS = 946_684_800_000_000n;

/** Consecutive commits mostly share their second, and `toISOString` costs as much as decoding a row. */
const lastSecond = { second: NaN, text: '' };

/** Postgres' microseconds as ISO 8601 UTC with six digits: `2026-11-30T06:20:45.123456Z`. */
export function formatMicros(micros: bigint): string {
  const unixMicros = micros + POSTGRES_EPOCH_MICROS;
  const second = Number(unixMicros / 1_000_000n);
  if (second !== lastSecond.second) {
    lastSecond.text = new Date(second * 1_000).toISOString().slice(0, -'000Z'.length);
    lastSecond.second = second;
  }
  return `${lastSecond.text}${integerText(Number(unixMicros % 1_000_000n)).padStart(6, '0')}Z`;
}

/** A clock reading (Unix milliseconds) as Postgres' microseconds. */
export function toPostgresMicros(unixMillis: number): bigint {
  return BigInt(Math.round(unixMillis * 1_000)) - POSTGRES_EPOCH_MICROS;
}

const ISO_8601 = /^\d{4}-\d\d-\d\d(T\d\d:\d\d(:\d\d(\.\d{1,3}(?<micros>\d{0,3})\d*)?)?(Z|[+-]\d\d:\d\d))?$/;

/** Parses an ISO 8601 date, or a time with a zone, into Postgres' microseconds; null for any other text. */
export function parseMicros(text: string): bigint | null {
  const match = ISO_8601.exec(text);
  const millis = Date.parse(text);
  if (match === null || Number.isNaN(millis)) return null;
  return toPostgresMicros(millis) + BigInt((match.groups?.['micros'] ?? '').padEnd(3, '0'));
}
