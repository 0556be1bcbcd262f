import type { HistorySpan, HistoryState, SourceIdentity } from '@strandline/core';
import { integerOf, textOf, textOrNull } from '../database/row.js';
import { toStored } from '../database/text.js';
import type { Scope } from './scope.js';

export async function readState(scope: Scope): Promise<HistoryState> {
  const { session, pipeline, epoch, revision, retention, payloads } = scope;
  const { rows } = await session.run(`select * from ${scope.spans} where pipeline = ? order by id`, [
    pipeline,
  ]);
  const spans = rows.map((row) => ({
    id: integerOf(row, 'id'),
    identity: JSON.parse(String(row['source_identity'])) as SourceIdentity,
    after: textOf(row, 'after_position'),
    through: textOf(row, 'through_position'),
    since: textOrNull(row, 'since'),
    obsolete: integerOf(row, 'obsolete') === 1,
  }));
  return { epoch, revision, retention, payloads, spans };
}

/** Creates or updates a span. Only expiry moves the start of an existing one. */
export async function saveSpan(scope: Scope, span: HistorySpan): Promise<void> {
  const { session, spans, pipeline } = scope;
  const changing = [JSON.stringify(span.identity), toStored(span.through), Number(span.obsolete), Date.now()];
  await session.run(
    `insert into ${spans} (pipeline, id, after_position, since, source_identity, through_position, obsolete, written_at)
      values (?, ?, ?, ?, ?, ?, ?, ?)
      ${scope.orUpdate('pipeline, id')} source_identity = ?, through_position = ?, obsolete = ?, written_at = ?`,
    [pipeline, span.id, toStored(span.after), span.since, ...changing, ...changing],
  );
}

/**
 * Deletes the empty spans that were last written before the retention period. The newest span is kept so that no id is
 * reused. The open span is kept too, because its owner would recreate it with the start that it had before its entries
 * expired. Nor is a span deleted before an older one is empty, because a hole in the ids says that entries between its neighbours
 * have expired. The span of a repair can lie inside the older one.
 */
export async function deleteExpiredSpans(
  { session, spans, segments, pipeline, retention }: Scope,
  open = 0,
): Promise<void> {
  const { rows } = await session.run(`select max(id) as id from ${spans} where pipeline = ?`, [pipeline]);
  await session.run(
    `delete from ${spans} where pipeline = ? and id < ? and id <> ? and written_at < ?
      and id < all (select span from ${segments} where pipeline = ?)`,
    [pipeline, Number(rows[0]?.['id'] ?? 0), open, Date.now() - retention, pipeline],
  );
}
