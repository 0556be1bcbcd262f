import { crc32 } from 'node:zlib';
import type { HistoryEntry } from '@strandline/core';
import { ByteWriter } from '../../packages/stores/src/sql/history/bytes.js';

/**
 * Statements that add a segment as releases up to 0.3.0 stored it, for histories that are larger than a fixture. The pipeline and
 * the span have the id 1, and `segment` is the id that the table generates next. Times and coordinates are written out, which that format allows; the fixtures have them as differences.
 */
export function versionOneSegment(
  isPostgres: boolean,
  segment: number,
  after: string,
  entries: readonly HistoryEntry[],
): string[] {
  const blob = (bytes: Buffer): string =>
    isPostgres ? `'\\x${bytes.toString('hex')}'` : `x'${bytes.toString('hex')}'`;
  const rows = entries.map(
    ({ id, key, position, table, transaction, checksum, filtered, content }, ordinal) => {
      const out = new ByteWriter();
      out.identifier(id);
      out.identifier(key);
      out.uint32(checksum);
      out.varint(0);
      out.text(transaction.commitTime);
      out.varint(0);
      out.text(
        `${position}\n${transaction.id}\n${filtered ? '+' : ''}${String(transaction.ordinal)}\n${table}`,
      );
      const json = content === null ? 'null' : blob(Buffer.from(JSON.stringify(content)));
      return `(${[segment, ordinal, crc32(key, 1) | 0, crc32(id, 1) | 0, blob(out.bytes), json].join()})`;
    },
  );
  const [last, now] = [entries.at(-1), Date.now()];
  return [
    `insert into strandline_history_segments
      (pipeline, span, entries, content_bytes, opened_at, written_at, base_time, base, after_position, last_position, latest_commit)
      values (${[1, 1, entries.length, 0, now, now, 0].join()}, '', '${after}', '${last?.position ?? ''}', '${last?.transaction.commitTime ?? ''}')`,
    `insert into strandline_history values ${rows.join()}`,
  ];
}
