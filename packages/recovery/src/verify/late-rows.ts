import type { Position, RecordedEntry } from '@strandline/core';
import { isLogPosition, UNKNOWN_KEY } from '@strandline/delivery';
import { hasExpired } from '../history/spans.js';
import type { Timeline } from '../history/timeline.js';
import type { OpenGap } from '../coverage/gaps.js';
import type { VerifyContext } from './context.js';
import type { MissingRow } from './report.js';
import type { RowCheck } from './row-check.js';

/** The most keys that are remembered as checked. */
const MAX_KEYS = 100_000;

export type IsPassed = (entries: readonly RecordedEntry[]) => boolean;

/**
 * Returns a test of whether a watermark has passed an event of the present log, given the event's history entries.
 *
 * An event without entries has expired, and precedes everything that the history still has. An entry beyond the end of
 * its span does not count, because a failover has lost its commit.
 */
export function passedBy(timeline: Timeline | null, watermark: Position): IsPassed {
  if (timeline === null || !isLogPosition(watermark)) return () => false;
  const steps = timeline.steps.filter(({ generation, isTable }) => generation === 0 && !isTable);
  const isPassed = (position: Position): boolean => timeline.compare(position, watermark) <= 0;
  const expiredUpTo = steps.filter(({ span }, index) => index === 0 || hasExpired(span));
  const isInLog = ({ span: id, position }: RecordedEntry): boolean =>
    steps.some(({ span }) => span.id === id && timeline.compare(position, span.through) <= 0);
  return (entries) =>
    entries.length === 0
      ? steps.length > 0 && expiredUpTo.every(({ span }) => isPassed(span.after))
      : entries.some((entry) => isInLog(entry) && isPassed(entry.position));
}

/**
 * Finds out whether a repair may deliver a missing row after newer events of its key.
 *
 * Suppose that an operator has moved the offset past a key's event 3, and the pipeline has since delivered its event 5.
 * A repair would give the key 5 and then 3, which needs the operator's confirmation. A missing row has no position, so
 * it counts as late if its key has any entry in a span after the gap.
 */
export class LateRows {
  /** The id of one such row. */
  example: string | null = null;
  readonly #context: VerifyContext;
  /** Entries of this span and of later ones may be newer than a missing row. Infinity if none can be. */
  readonly #firstSpan: number;
  readonly #checked = new Set<string>();
  #hasKeyless: boolean | undefined;
  readonly #isPassed: IsPassed;
  /** An owner without a history may have delivered a pending event, and newer ones. */
  readonly #hasUnrecorded: boolean;
  readonly #hasForgotten: boolean;

  /** @param hasGap whether the log has a gap after the saved offset. The rows of that gap follow all recorded events. */
  constructor(
    context: VerifyContext,
    gaps: readonly OpenGap[],
    hasGap: boolean,
    timeline: Timeline | null,
    watermark: Position,
  ) {
    this.#isPassed = passedBy(timeline, watermark);
    this.#hasUnrecorded = [...(timeline?.notes.gaps.values() ?? [])].some(
      ({ state }) => state === 'unrecorded',
    );
    this.#hasForgotten = timeline?.notes.hasDeletedRows === true;
    this.#context = context;
    // If there is no gap at all, the missing rows have bypassed the log at an unknown time, so any span may be newer.
    const spans = gaps.flatMap(({ span, isCovered }) => (isCovered ? [] : span));
    this.#firstSpan = Math.min(...spans, hasGap || gaps.length > 0 ? Infinity : 0);
  }

  async check(rows: readonly MissingRow[], check: RowCheck | null): Promise<void> {
    this.example ??= (await this.#skipped(rows, check)) ?? (await this.#returned(rows, check?.counts.oldest));
    for (const { id, key } of rows) {
      if (this.example !== null || this.#firstSpan === Infinity) return;
      if (key === null || this.#checked.has(key)) continue;
      if (this.#checked.size >= MAX_KEYS) this.#checked.clear();
      this.#checked.add(key);
      // An event that was recorded without a key may belong to this key.
      this.#hasKeyless ??= await this.#mayHaveNewer(UNKNOWN_KEY);
      if (this.#hasKeyless || (await this.#mayHaveNewer(key))) this.example = id;
    }
  }

  /**
   * Finds a late row among the events that an operator has skipped within the recorded part of the log. Such a move of
   * the offset leaves no gap: the skipped events stay pending in the history instead. That mark names only
   * the id, so a row that has replaced a pending event looks skipped too, although it may be settled.
   */
  async #skipped(rows: readonly MissingRow[], check: RowCheck | null): Promise<string | null> {
    const { history, pipeline } = this.#context;
    const recorded = await history.lookUp(
      pipeline,
      rows.map(({ id }) => id),
      { entries: true },
    );
    for (const { id, key } of rows) {
      const { pending = false, entries = [] } = recorded.get(id) ?? {};
      if (key === null || !pending || !(this.#isPassed(entries) || check?.isReplaced(id) === true)) continue;
      const [newest] = await history.newest(pipeline, key, 1);
      if (newest?.id !== id || this.#hasUnrecorded) return id;
    }
    return null;
  }

  /**
   * Finds a row whose deletion a failover may have undone. The history forgets the id of an expired event once its row is gone, so the
   * row looks undelivered when it returns. Old rows are deleted first, so it then sorts before the recorded ones.
   *
   * @param oldest the id of the oldest recorded row that the table still has
   */
  async #returned(rows: readonly MissingRow[], oldest: string | undefined): Promise<string | null> {
    if (!this.#hasForgotten || oldest === undefined) return null;
    const ids = rows.flatMap(({ id, key }) => (key === null ? [] : id));
    for (const { ranks } of await this.#context.outbox.orderValues([oldest, ...ids])) {
      const limit = ranks.get(oldest);
      const id = ids.find((one) => limit !== undefined && (ranks.get(one) ?? limit) < limit);
      if (id !== undefined) return id;
    }
    return null;
  }

  async #mayHaveNewer(key: string): Promise<boolean> {
    const { history, pipeline } = this.#context;
    const [newest] = await history.newest(pipeline, key, 1);
    // Expired entries cannot be found by key, so any of them may be a newer event of this key.
    if (newest === undefined)
      return this.#firstSpan === 0 && (await history.remembered(pipeline, null, 1)).length > 0;
    const { spans = [] } = (await history.lookUp(pipeline, [newest.id])).get(newest.id) ?? {};
    return spans.some((span) => span >= this.#firstSpan);
  }
}
