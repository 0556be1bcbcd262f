import { referenceOf, rowPages } from '@strandline/delivery';
import { erasedKeysOf } from '../coverage/erased-keys.js';
import { LATE_AFTER, lateIds, notedSince } from '../history/late-keys.js';
import { listsOf } from '../history/notes.js';
import type { Timeline } from '../history/timeline.js';
import { Ledger } from '../ledger/ledger.js';

const ADVICE = 'To be certain, use a bookmark from before that time, or take all keys.';
const NOT_NOTED = `An earlier release has run since that time. It did not record which parked, held or retrying keys it handled, so those may be left out. ${ADVICE}`;
const EXPIRED = `That time is past history.retention, so keys whose earlier events were still waiting then may be left out. ${ADVICE}`;
const NO_KEY = `An event was handled since that time whose key is unknown, because its entry has expired and its row is gone. ${ADVICE}`;

/**
 * The keys of the events that were handled late, at a time or after it. `doubts` says why keys may be missing.
 * `lacksErased` is set if such an event is erased, has left no digest of its key, and the key may not be rebuilt.
 */
export async function keysHandledLate(
  timeline: Timeline,
  since: number,
): Promise<{
  readonly keys: ReadonlySet<string>;
  readonly doubts: readonly string[];
  readonly lacksErased: boolean;
}> {
  const { name, history, source, opening } = timeline.request;
  const [ledger, state] = await Promise.all([
    Ledger.read(listsOf(timeline.request), name),
    history.store.state(name),
  ]);
  const isNoted = (notedSince(ledger, state?.epoch ?? 0) ?? Infinity) <= since;
  // If every event was recorded after that time, all keys are selected anyway.
  const doubts = isNoted || (await timeline.oldest(since - LATE_AFTER)).isOrigin ? [] : [NOT_NOTED];
  // An event that committed before that time and was read after it is not late, and is found only by its entry.
  if (since < Date.now() - history.retention && !(await timeline.oldest(0)).isOrigin) doubts.push(EXPIRED);
  const keys = new Set<string>();
  const expired = new Set<string>();
  for await (const ids of lateIds(ledger, since)) {
    opening.signal.throwIfAborted();
    const known = ids.length === 0 ? null : await history.store.lookUp(name, ids, { entries: true });
    for (const id of ids) {
      const entries = known?.get(id)?.entries ?? [];
      for (const { key } of entries) keys.add(key);
      if (entries.length === 0) expired.add(id);
    }
  }
  if (expired.size === 0) return { keys, doubts, lacksErased: false };
  const erased = new Set((await history.store.erased(name, [...expired])).map(({ id }) => id));
  // A key can stay parked for longer than the history keeps its entry.
  const outbox = await source.outbox(opening);
  try {
    const references = [...expired].map((id) => referenceOf(id, timeline.state.head, 0));
    const rows: (string | undefined)[] = [];
    for await (const [page] of rowPages(outbox, references)) rows.push(...page.map((row) => row?.key));
    for (const key of rows) if (key !== undefined) keys.add(key);
    const gone = references.filter((_, index) => rows[index] === undefined);
    if (gone.some(({ id }) => !erased.has(id))) doubts.push(NO_KEY);
    return {
      keys,
      doubts,
      lacksErased: gone.some(({ id }) => erased.has(id)) && erasedKeysOf(timeline).mayBeStale,
    };
  } finally {
    await outbox?.close();
  }
}
