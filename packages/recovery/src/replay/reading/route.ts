import {
  isUndeliverable,
  pagesOf,
  parseIdentity,
  StrandlineError,
  type LogReader,
  type OutboxEvent,
  type Position,
} from '@strandline/core';
import { UNKNOWN_KEY } from '@strandline/delivery';
import { entryOf } from '../../history/entries.js';
import type { Restorer, Unrestorable } from '../../history/restore.js';
import { entriesOf, replayedEntries, type Stretch } from '../../history/stretches.js';
import type { Timeline } from '../../history/timeline.js';
import { isUnchecked, mayHaveChangedServer } from '../../coverage/unchecked-log.js';
import { unrestorableError, type Omissions } from '../report/incomplete.js';
import { LogSlice } from './log-slice.js';

/** A stretch of a replay, and where its events come from. */
export interface Leg extends Stretch {
  readonly source: 'history' | 'log';
  /** Its events in pages, if the planning had room to keep them. */
  readonly restored?: readonly (readonly OutboxEvent[])[] | undefined;
  /** Whether the planning has reported that this key may lack events of the leg. */
  readonly mayLack?: (key: string) => boolean;
}

/** The memory that an event takes beside its content. */
const EVENT_BYTES = 500;
/** Kept events in one page. A rebuild asks the history for the discarded ones of each page, while its handlers wait. */
const KEPT_PAGE = 4_000;

export interface RouteRequest {
  readonly timeline: Timeline;
  readonly restorer: Restorer;
  readonly openLog: (after: Position) => Promise<LogReader>;
  /** The history is searched for these keys only. The log yields all keys. */
  readonly keys: ReadonlySet<string> | undefined;
  /** Receives the first event of each key that cannot be replayed, which is then no omission of the whole range. */
  readonly onUnrestorable?: ((first: Unrestorable) => void) | undefined;
  /** The memory that is left for keeping restored events, which saves reading them again. The planning uses it up. */
  readonly room?: { bytes: number } | undefined;
  /**
   * Whether to read the log where both have a stretch. The log needs no outbox rows, but only the history has an index
   * of the keys.
   */
  readonly prefersLog: boolean;
  readonly omissions: Omissions;
}

/**
 * Chooses the history or the log for each stretch. A gap has no leg.
 *
 * Either may be unusable. The log may be released, or unreadable since a column was renamed, and an entry without a
 * payload needs its outbox row. If row 7 was deleted and the log still has event 7, the replay takes that event from
 * the log.
 *
 * The choice is made by reading the stretch, so an event that cannot be restored is detected before the replay starts.
 */
export async function planRoute(
  stretches: readonly Stretch[],
  request: RouteRequest,
): Promise<readonly Leg[]> {
  const legs: Leg[] = [];
  for (const stretch of stretches) {
    for (const leg of await legsOf(stretch, request)) {
      const last = legs.at(-1);
      // One reader serves adjacent legs, and keeps that part of the log from being released.
      if (last?.source === 'log' && leg.source === 'log' && last.through === leg.after)
        legs[legs.length - 1] = { ...last, through: leg.through };
      else legs.push(leg);
    }
  }
  return legs;
}

/**
 * Whether the log can be read over a stretch. It cannot after a mapped column was renamed, for example.
 *
 * @param recorded ids that the log must have, in this order
 */
export async function isReadable(
  { after, through }: Stretch,
  { openLog }: Pick<RouteRequest, 'openLog'>,
  recorded?: AsyncIterator<string, void>,
): Promise<boolean> {
  try {
    await using reader = await openLog(after);
    const slice = new LogSlice(reader, { undeliverable: 'include' }, { until: through, before: null });
    let awaited = (await recorded?.next())?.value;
    for await (const { events } of slice.read()) {
      if (events.some(isUndeliverable)) return false;
      for (const { id } of events) if (id === awaited) awaited = (await recorded?.next())?.value;
    }
    return slice.isOver && awaited === undefined;
  } catch (error) {
    if (error instanceof StrandlineError) return false;
    throw error;
  }
}

/**
 * The ids that the log must have in this stretch to be usable; none if it needs no check. After a change of server, the
 * new log may omit events that the history has from the former server, or have them at other positions.
 */
async function* recordedIds(stretch: Stretch, { timeline }: RouteRequest): AsyncGenerator<string, void> {
  if (!mayHaveChangedServer(timeline)) return;
  // A reader of the log leaves out a table that was removed from `outboxes`, so its recorded ids would seem to be
  // missing. With `outboxes`, the ids are therefore checked only if the server does not vouch for this part of the log.
  if (
    parseIdentity(timeline.state.identity).outboxes !== undefined &&
    !(await isUnchecked(timeline, stretch))
  )
    return;
  for await (const page of entriesOf(timeline, stretch, { content: false }))
    for (const { id } of page) yield id;
}

async function legsOf(stretch: Stretch, request: RouteRequest): Promise<readonly Leg[]> {
  const { timeline, omissions, prefersLog, onUnrestorable } = request;
  const { step, after } = stretch;
  const isInLog = step?.isTable !== true && timeline.isInLog(after);
  if (
    isInLog &&
    (step === null || (prefersLog && (await isReadable(stretch, request, recordedIds(stretch, request)))))
  )
    return [{ ...stretch, source: 'log' }];
  if (step === null) return [];
  const { failures, count, restored } = await unrestorableIn(stretch, request);
  const [first] = failures;
  if (first === undefined) return [{ ...stretch, source: 'history', restored }];
  const { earliest } = timeline.state;
  if (
    earliest !== null &&
    !step.isTable &&
    step.generation === 0 &&
    timeline.compare(earliest, first.entry.position) < 0
  ) {
    const rest: Leg = { ...stretch, after: isInLog ? after : earliest, source: 'log' };
    const isWhole = await isReadable(rest, request, recordedIds(rest, request));
    // The recorded events that the log lacks may be those of a removed table.
    const isDoubted =
      !isWhole &&
      parseIdentity(timeline.state.identity).outboxes !== undefined &&
      (await isReadable(rest, request));
    if (isDoubted) omissions.judge({ cause: 'unchecked log' });
    if (isWhole || isDoubted)
      return isInLog ? [rest] : [{ ...stretch, through: earliest, source: 'history' }, rest];
  }
  if (onUnrestorable === undefined) omissions.add(unrestorableError(first, count - 1, omissions));
  else for (const failed of failures) onUnrestorable(failed);
  const keys = new Set(failures.map(({ entry }) => entry.key));
  return [{ ...stretch, source: 'history', mayLack: (key) => onUnrestorable === undefined || keys.has(key) }];
}

async function unrestorableIn(
  stretch: Stretch,
  { timeline, restorer, keys, omissions, room = { bytes: -1 } }: RouteRequest,
): Promise<{ failures: readonly Unrestorable[]; count: number; restored: Leg['restored'] }> {
  let count = 0;
  // The first of each key, or only the very first if all keys are read.
  const ofKeys = new Map<string, Unrestorable>();
  const kept: OutboxEvent[] = [];
  for await (const { events, failed: gone } of restorer.restore(replayedEntries(timeline, stretch, keys))) {
    timeline.request.opening.signal.throwIfAborted();
    const lost =
      omissions.mode === 'rebuild' && timeline.request.partition === undefined
        ? await handledAmong(events.filter(isUndeliverable), timeline)
        : [];
    // The event was recorded without a key, and nothing shows which key its correction gave it. So the whole range is
    // incomplete.
    const keyless = lost.find(({ entry }) => entry.key === UNKNOWN_KEY);
    if (keyless !== undefined) omissions.add(unrestorableError(keyless, 0, omissions));
    const failed = [...gone, ...lost];
    for (const { bytes } of events) room.bytes -= bytes + EVENT_BYTES;
    if (room.bytes >= 0) kept.push(...events);
    count += failed.length;
    for (const one of failed)
      if (keys === undefined ? ofKeys.size === 0 : !ofKeys.has(one.entry.key)) ofKeys.set(one.entry.key, one);
  }
  const restored = room.bytes >= 0 ? pagesOf(kept, () => 1, KEPT_PAGE) : undefined;
  return { failures: [...ofKeys.values()], count, restored };
}

/**
 * Finds the undeliverable events that were corrected and handled, and whose corrected row has been lost since. A replay
 * cannot restore their effect.
 *
 * An event counts as handled if it is neither pending, nor a dead letter, nor discarded. The three are checked in the
 * order in which an event passes through them, so an event that moves on meanwhile is not missed.
 */
async function handledAmong(
  events: readonly OutboxEvent[],
  { request: { history, deadLetters, name } }: Timeline,
): Promise<Unrestorable[]> {
  const client = events.length === 0 ? undefined : deadLetters?.desk();
  try {
    if (client?.outcomes === undefined) return [];
    const recorded = await history.store.lookUp(
      name,
      events.map(({ id }) => id),
    );
    const waiting = new Set((await client.outcomes(name, events)).map(({ id }) => id));
    const discarded = await history.store.discarded(name, events);
    return events
      .filter(
        (event) =>
          recorded.get(event.id)?.pending !== true && !waiting.has(event.id) && !discarded.includes(event),
      )
      .map((event) => ({ entry: entryOf(event, false), why: 'changed' }));
  } finally {
    await client?.close();
  }
}
