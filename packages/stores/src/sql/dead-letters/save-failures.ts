import { joinCauses } from '@strandline/core';
import type { DeadLetter, Failure, DeadLetterResult } from '@strandline/core';
import type { SqlSession, Value } from '../database/dialect.js';
import { marks } from '../database/insert.js';
import { KeyRows } from './key-row.js';
import { FAILURE, failureOf, toFailureColumns } from './letter-rows.js';
import { runForList, updateRows } from '../database/multi-row.js';
import type { Owner } from './owner-row.js';
import { integerOf } from '../database/row.js';
import type { Tables } from './tables.js';

/** A released dead letter failed again. It parks its key until `retryAt`, or is skipped and leaves its key released. */
export type FailureRequest = { readonly letter: DeadLetter; readonly failure: Failure } & (
  | { readonly state: 'waiting'; readonly retryAt: string | null }
  | { readonly state: 'skipped' }
);

/** Records failures in order. A repeated one changes nothing, so it does not undo a release that came in between. */
export async function saveFailures(
  session: SqlSession,
  tables: Tables,
  owner: Owner,
  requests: readonly FailureRequest[],
): Promise<DeadLetterResult[]> {
  const waiting = await waitingAmong(session, tables, owner, requests);
  const names = requests.map(({ letter }) => letter.event.key);
  const keys = await KeyRows.read(session, tables, owner, names);
  const changed = new Map<string, Value[]>();
  for (const request of requests) {
    const { letter, failure, state } = request;
    const known = waiting.get(letter.id);
    if (known === undefined || isSame(known, failure)) continue;
    changed.set(letter.id, [letter.id, state, ...toFailureColumns(failure)]);
    if (state === 'waiting') waiting.set(letter.id, failure);
    else waiting.delete(letter.id);
    const row = keys.get(letter.event.key);
    if (row === null) continue;
    const change = state === 'waiting' ? { releaseAt: request.retryAt } : { waiting: row.waiting - 1 };
    keys.set(letter.event.key, { ...row, ...change });
  }
  await updateRows(session, tables.letters, ['id', 'state', ...FAILURE], [...changed.values()]);
  await keys.save();
  return requests.map(() => 'stored');
}

/** The last failure of each dead letter that still waits, by its id. */
async function waitingAmong(
  session: SqlSession,
  { letters }: Tables,
  owner: Owner,
  requests: readonly FailureRequest[],
): Promise<Map<string, Failure | null>> {
  // Found by id alone: without statistics, Postgres may prefer an index that begins with the pipeline.
  const rows = await runForList(
    session,
    (count) =>
      `select id, pipeline, state, ${FAILURE.join(', ')} from ${letters} where id in (${marks(count)})`,
    requests.map(({ letter }) => letter.id),
  );
  const waiting = rows.filter((row) => integerOf(row, 'pipeline') === owner.id && row['state'] === 'waiting');
  return new Map(waiting.map((row) => [String(row['id']), failureOf(row)]));
}

function isSame(known: Failure | null, failure: Failure): boolean {
  return (
    known !== null &&
    known.attempts === failure.attempts &&
    known.lastFailedAt === failure.lastFailedAt &&
    joinCauses(known.error) === joinCauses(failure.error)
  );
}
