import type { Position } from '@strandline/core';
import { loadProgress } from '../checkpoint/progress.js';
import type { PipelineConfig } from '../config/config.js';
import { relationTo } from '../history/generations.js';
import type { RecentEvent } from '../history/recent-events.js';
import { entriesBetween, isFromTable, type Compare } from '../history/spans.js';
import type { TimelineRequest } from '../history/timeline.js';
import type { ReadEvents } from '../runners/gap-policy.js';

/** Ids in the error's message, and in the log. */
const NAMED = 20;
const LOGGED = 20_000;

type Request = PipelineConfig & TimelineRequest;

/**
 * Logs the events that were handled and whose commits a failover has discarded, and returns a sentence about them. The
 * history has them unless it was in the same database. Otherwise only the process that handled them knows.
 */
export async function describeLostEvents(request: Request, read: ReadEvents | null): Promise<string> {
  const { source, opening } = request;
  const { saved, offset, behind } = await loadProgress(request);
  const own = read !== null && read.offset.epoch >= (saved?.epoch ?? 0) ? read : null;
  const latest = own?.offset ?? offset;
  if (latest === null) return '';
  const relation = await relationTo(source, opening, latest, latest.identity);
  if (relation.kind !== 'forked') return '';
  const state = await source.inspect(opening);
  const compare: Compare = (a, b) => state.compare(a, b);
  const isLost = (position: Position): boolean =>
    !isFromTable(position) && compare(position, relation.at) > 0;
  const found = [...(await recordedAfter(request, relation.at, compare)), ...(own?.events ?? [])];
  const lost = [
    ...new Map(
      found.filter(({ position }) => isLost(position)).map((event) => [event.position, event]),
    ).values(),
  ];
  const isComplete = own !== null && (behind !== 'SQL store' || !isLost(own.after));
  const unlisted = `The records of ${lost.length === 0 ? 'the' : 'other'} lost events may be gone too: the log of the process that handled them lists them, if it outlived the failover.`;
  if (lost.length === 0) return isComplete ? 'None of the lost events had reached the handler.' : unlisted;
  const ids = lost.map(({ id }) => id);
  opening.log.error(
    { ids, keys: lost.map(({ key }) => key), isComplete },
    'these events were delivered, and the database has lost their commits',
  );
  const more = ids.length > NAMED ? `, and ${String(ids.length - NAMED)} more that the log lists` : '';
  const listed = `These events were delivered, and the database no longer has them: ${ids.slice(0, NAMED).join(', ')}${more}.`;
  return isComplete ? listed : `${listed} ${unlisted}`;
}

async function recordedAfter(
  { history: { store }, name }: Request,
  after: Position,
  compare: Compare,
): Promise<readonly RecentEvent[]> {
  const found: RecentEvent[] = [];
  const unsettled = new Set(await store.pendingIds(name));
  for (const { id: span, obsolete, through, after: start } of (await store.state(name))?.spans ?? []) {
    if (obsolete || isFromTable(start) || compare(through, after) <= 0) continue;
    for await (const page of entriesBetween(store, name, { span, after, through, content: false }, compare)) {
      found.push(...page.filter(({ id, filtered }) => filtered !== true && !unsettled.has(id)));
      if (found.length >= LOGGED) return found;
    }
  }
  return found;
}
