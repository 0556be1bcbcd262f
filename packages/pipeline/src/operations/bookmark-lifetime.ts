import {
  KEEP_HISTORY,
  advise,
  durationText,
  findingsOf,
  joined,
  pass,
  question,
  strandline,
  warn,
  type Bookmark,
  type Check,
  type Finding,
  type LogState,
} from '@strandline/core';
import { isLogPosition, type HistoryConfig } from '@strandline/delivery';
import { entriesOf, type RecordedLog } from '@strandline/recovery';

/** How long a replay can start at a bookmark. */
export interface Lifetime {
  /** The store that keeps the events after it. Null if none does; absent if the log cannot be inspected. */
  readonly keptBy?: 'history' | 'log' | null;
  /**
   * It stays usable at least until this time, ISO 8601 UTC. Null if nothing keeps it, or the time is unknown.
   */
  readonly usableUntil?: string | null;
}

export const NOT_RETAINED: Lifetime = { keptBy: null, usableUntil: null };

/** Null if the history does not reach from the bookmark to the log. */
export async function lifetimeInHistory(
  { position, identity }: Pick<Bookmark, 'position' | 'identity'>,
  recorded: RecordedLog,
): Promise<Lifetime | null> {
  const { timeline } = recorded;
  const { retention } = timeline.request.history;
  const found = await recorded.locate({ after: position, identity }).catch(() => null);
  const [first] = timeline.steps;
  if (found === null || first === undefined) return null;
  if (
    first.generation === 0 &&
    isLogPosition(found.position) &&
    timeline.compare(found.position, first.start) < 0
  )
    return null;
  // The next event is the first to expire, and it was recorded no earlier than it committed.
  let from = Date.now();
  for (const stretch of found.stretches) {
    const page = await entriesOf(timeline, stretch, { content: false }).next();
    if (page.done === true) continue;
    from = Date.parse(page.value[0]?.transaction.commitTime ?? '') || from;
    break;
  }
  return { keptBy: 'history', usableUntil: new Date(from + retention).toISOString() };
}

/** Only a bookmark at the end of the log has a known age. */
export function lifetimeInLog(isAtHead: boolean, { retention }: LogState): Lifetime {
  if (retention === 0) return NOT_RETAINED;
  const isKnown = isAtHead && retention !== undefined;
  return { keptBy: 'log', usableUntil: isKnown ? new Date(Date.now() + retention).toISOString() : null };
}

interface BookmarkFacts {
  readonly history: HistoryConfig | undefined;
  /** Milliseconds for which the log is kept; undefined if unknown. */
  readonly logRetention: number | undefined;
  readonly bookmarks: readonly (Lifetime & { readonly name: string; readonly reachable: boolean | null })[];
  /** Whether events can be read again from an outbox table. */
  readonly hasTable: boolean;
  readonly isPartitioned: boolean;
}

const CHECKS: readonly Check<BookmarkFacts>[] = [
  {
    /** Every bookmark is still usable. It also reports how long a new one lasts. */
    check: 'pipeline-bookmarks',
    why: 'A replay needs the events after its bookmark, from the history or from the log.',
    judge: (facts) => {
      const found = `a new bookmark stays usable ${durationOf(facts)}`;
      const gone = facts.bookmarks.filter(({ reachable }) => reachable === false).map(({ name }) => name);
      if (gone.length > 0) {
        const named = gone.slice(0, 10);
        const deletions = joined(
          named.map((name) =>
            strandline('bookmark', 'delete', ...(name.startsWith('-') ? ['--'] : []), name),
          ),
          ', ',
        );
        return warn(
          `${found}; no longer usable: ${named.join(', ')}`,
          facts.history === undefined
            ? advise`Run ${deletions}. ${KEEP_HISTORY}`
            : question(
                'Does the log have a gap, or was the server replaced?',
                ['so', advise`run ${strandline('verify', '--repair')}.`],
                ['not', advise`run ${deletions}. Raise history.retention to keep new ones longer.`],
              ),
        );
      }
      const [first] = facts.bookmarks
        .flatMap(({ name, usableUntil }) => (typeof usableUntil === 'string' ? [{ name, usableUntil }] : []))
        .sort((a, b) => a.usableUntil.localeCompare(b.usableUntil));
      return pass(
        first === undefined
          ? found
          : `${found}; the first to expire is ${first.name}, after ${first.usableUntil}`,
      );
    },
  },
  {
    /** The history stores payloads, or an outbox table has them. */
    check: 'pipeline-history-payloads',
    why: 'Without payloads in the history, a replay reads them from the outbox rows.',
    judge: ({ history, hasTable, isPartitioned }) => {
      if (history === undefined) return null;
      if (history.payloads) return pass('the history keeps payloads');
      if (hasTable)
        return pass(`outbox rows must stay unchanged for ${durationText(history.retention / 1_000)}`);
      const found = `there is no outbox table, so only the ${isPartitioned ? 'topic' : 'log'} can serve a replay`;
      return warn(found, 'Set history: { payloads: true }.');
    },
  },
];

export function diagnoseBookmarks(facts: BookmarkFacts): readonly Finding[] {
  return findingsOf(CHECKS, facts);
}

function durationOf({ history, logRetention }: BookmarkFacts): string {
  if (history !== undefined) return `for ${durationText(history.retention / 1_000)} (history.retention)`;
  if (logRetention === 0) return 'only until the pipeline has passed it: history is off';
  if (logRetention === undefined) return 'as long as the log is kept: history is off';
  return `for ${durationText(logRetention / 1_000)}, as long as the log is kept: history is off`;
}
