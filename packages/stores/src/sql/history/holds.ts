import type { HistoryHold } from '@strandline/core';
import type { Scope } from './scope.js';

export async function saveHold(scope: Scope, { holder, cutoff, lapsesAt }: HistoryHold): Promise<void> {
  const { session, holds, pipeline } = scope;
  await session.run(
    `insert into ${holds} (pipeline, holder, cutoff, lapses_at) values (?, ?, ?, ?)
      ${scope.orUpdate('pipeline, holder')} lapses_at = ?`,
    [pipeline, holder, cutoff, lapsesAt, lapsesAt],
  );
  await session.run(`delete from ${holds} where pipeline = ? and lapses_at < ?`, [pipeline, Date.now()]);
}

export async function holdersOf({ session, holds, pipeline }: Scope): Promise<string[]> {
  const { rows } = await session.run(`select holder from ${holds} where pipeline = ? and lapses_at >= ?`, [
    pipeline,
    Date.now(),
  ]);
  return rows.map((row) => String(row['holder']));
}

/** Segments that were last written before this time, in Unix milliseconds, are past the retention. */
export async function cutoffOf({ session, holds, pipeline, retention }: Scope): Promise<number> {
  const now = Date.now();
  const { rows } = await session.run(
    `select min(cutoff) as cutoff from ${holds} where pipeline = ? and lapses_at >= ?`,
    [pipeline, now],
  );
  return Math.min(now - retention, Number(rows[0]?.['cutoff'] ?? Infinity));
}
