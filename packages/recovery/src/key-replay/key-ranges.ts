import { inAcceptedOrder, lastResort, sentenceFrom } from '../replay/report/advice.js';
import type { LogReader, OutboxEvent, Position } from '@strandline/core';
import {
  decodePosition,
  firstRows,
  problemOf,
  ROWS_PER_QUERY,
  type CompleteOutbox,
  type PipelineError,
} from '@strandline/delivery';
import type { Timeline } from '../history/timeline.js';
import { isMissing, noTable, rowError, sentenceOf } from '../replay/report/incomplete.js';
import type { OpenReplayRequest } from '../replay/reading/open-replay.js';
import { isEvent, referencesAt } from '../replay/reading/range-start.js';
import { openPinned, refuseDuringRepair } from '../replay/reading/recorded-log.js';
import { timelinePosition } from '../replay/reading/replay-start.js';
import { coverage, type Omission } from '../coverage/coverage.js';
import { erasedAmong, erasedKeysOf } from '../coverage/erased-keys.js';
import { lateKeys } from '../coverage/late-repairs.js';
import { judgeOlderEvents } from '../coverage/older-events.js';
import type { PlanSettings } from './plan.js';

const HAS_OLDER_ROWS =
  'The key has outbox rows that are older than the history. To replay them too, add --from-table.';

export interface GroupRange {
  readonly reader: LogReader;
  readonly until: Position;
  /** The keys whose range lacks events, with the reason. */
  readonly incomplete: ReadonlyMap<string, string>;
}

/**
 * Opens the range of a replay for one group of keys after another, and finds the keys that lack events.
 *
 * That takes two steps. `check` runs once for all keys, and judges the gaps and the events that precede the history.
 * `open` runs for each group, and finds the events whose rows have been deleted or changed.
 */
export class KeyRanges {
  tableOrder: string | null = null;
  /**
   * Sentences about doubts: events may be missing, but nothing proves it. A rebuild reports them through
   * `problemOf` instead.
   */
  omissions: readonly string[] = [];
  readonly #replay: OpenReplayRequest;
  readonly #timeline: Timeline;
  readonly #settings: PlanSettings;
  /** By key, the ids of its rows that precede the history. */
  #olderIds: ReadonlyMap<string, readonly string[]> = new Map();
  #omissionsOf: (key: string) => readonly Omission[] = () => [];

  constructor(replay: OpenReplayRequest, timeline: Timeline, settings: PlanSettings) {
    this.#replay = replay;
    this.#timeline = timeline;
    this.#settings = settings;
  }

  /** Finds the omissions that are known before any range is opened, for the keys that are still to be replayed. */
  async check(keys: ReadonlySet<string>): Promise<void> {
    if (keys.size === 0) return;
    const timeline = this.#timeline;
    const { start, isOrigin } = this.#settings;
    const { fromTable, mode, acceptOrder } = this.#replay.request;
    const at = decodePosition(start.after);
    const after =
      at.kind === 'older row'
        ? at.history
        : await timelinePosition(timeline, { ...start, watermark: start.after });
    const until = timeline.state.head;
    refuseDuringRepair(timeline, after, until);
    const outbox = !isOrigin || fromTable ? await openOutbox(this.#replay) : null;
    if (fromTable && outbox === null && mode === 'replay') throw noTable();
    try {
      const range = {
        after,
        isOrigin,
        outbox,
        fromTable,
        isStrict: mode === 'rebuild',
        keys,
        keptUntil: until,
        acceptOrder,
      };
      const older = await judgeOlderEvents(timeline, range);
      await older.rows?.join.close();
      const { omissions, stretches } = await coverage(timeline, { after, until }, at.kind === 'older row');
      const late = await lateKeys(timeline, stretches, keys);
      this.#omissionsOf = (key) => [
        ...older.omissionsOf(key),
        ...omissions,
        ...(late.has(key) ? [{ cause: 'late repair' } as const] : []),
      ];
      const doubts = new Map<string, Omission>();
      for (const key of keys)
        for (const one of this.#omissionsOf(key)) if (!isMissing(one, mode)) doubts.set(one.cause, one);
      this.omissions = [...doubts.values()].map(sentenceOf);
      this.#olderIds = older.rows?.ofKeys ?? this.#olderIds;
      if (fromTable && older.rows !== null && (mode === 'replay' || older.rows.count > 0))
        this.tableOrder = outbox?.order ?? null;
    } finally {
      await outbox?.close();
    }
  }

  /** Those of the keys that have had events erased. */
  erasedAmong(keys: readonly string[]): Promise<ReadonlySet<string>> {
    return erasedAmong(this.#timeline, keys);
  }

  /** Notes that the erased events among those of these keys have left the live projection. */
  setRebuilt(keys: ReadonlySet<string>): Promise<void> {
    return erasedKeysOf(this.#timeline).setRebuilt(keys);
  }

  /** Why the key is incomplete, as far as that is known before its range is opened. */
  problemOf(key: string): string | null {
    const { mode, name, allowIncomplete } = this.#replay.request;
    const known = this.#omissionsOf(key).filter((omission) => isMissing(omission, mode));
    if (known.length === 0) return null;
    if (known.every(({ cause }) => cause === 'rows left out')) return HAS_OLDER_ROWS;
    if (mode === 'rebuild' && known.every(({ cause }) => cause === 'order unknown'))
      return [...known.map(sentenceOf), inAcceptedOrder(key, this.#replay.request.handlerName).remedy].join(
        ' ',
      );
    return [
      ...known.map(sentenceOf),
      ...(mode === 'rebuild' && !allowIncomplete ? [lastResort(name).remedy] : []),
    ].join(' ');
  }

  /**
   * Opens the range of these keys, up to the present end of the log. Without `allowIncomplete`, the caller must leave
   * out the incomplete keys.
   */
  async open(keys: readonly string[]): Promise<GroupRange> {
    const incomplete = new Map<string, string>();
    for await (const { key, id, row } of this.#olderRows(keys))
      if (!isEvent(row) && !incomplete.has(key)) incomplete.set(key, problemOf(rowError(id)));
    const { config, request } = this.#replay;
    const state = await config.source.inspect(this.#timeline.request.opening);
    const onIncomplete = (key: string, error: PipelineError): boolean => {
      if (!incomplete.has(key)) incomplete.set(key, sentenceFrom(error, key));
      return request.allowIncomplete;
    };
    const hasRows = request.fromTable && keys.some((key) => this.#olderIds.has(key));
    const rows = hasRows ? (): AsyncIterable<readonly OutboxEvent[]> => this.#read(keys, incomplete) : null;
    const group = { keys, rows, onIncomplete };
    const range = { ...request, from: this.#settings.start, until: state.head, before: null, group };
    const { reader, omissions } = await openPinned(this.#timeline.request, state, range);
    if (omissions.length > 0) for (const key of keys) incomplete.set(key, omissions.join(' '));
    return { reader, until: state.head, incomplete };
  }

  async *#read(
    keys: readonly string[],
    incomplete: ReadonlyMap<string, string>,
  ): AsyncGenerator<readonly OutboxEvent[]> {
    const { allowIncomplete } = this.#replay.request;
    for await (const { id, row } of this.#olderRows(
      keys.filter((key) => allowIncomplete || (!incomplete.has(key) && this.problemOf(key) === null)),
    )) {
      if (isEvent(row)) yield [row];
      else if (!allowIncomplete) throw rowError(id, this.#replay.request);
    }
  }

  /** `row` is null if it was deleted, or has another key by now. */
  async *#olderRows(
    keys: readonly string[],
  ): AsyncGenerator<{ readonly key: string; readonly id: string; readonly row: OutboxEvent | null }> {
    const at = decodePosition(this.#settings.start.after);
    const history = at.kind === 'older row' ? at.history : '';
    const all = keys.flatMap((key) => (this.#olderIds.get(key) ?? []).map((id) => ({ key, id })));
    const outbox = all.length === 0 ? null : await openOutbox(this.#replay);
    if (outbox === null) return;
    try {
      for (let from = 0; from < all.length;) {
        const page = all.slice(from, from + ROWS_PER_QUERY);
        const places = page.map(({ id }, index) => ({ id, history, row: from + index + 1 }));
        const rows = await firstRows(outbox, referencesAt(places));
        from += rows.length;
        for (const [index, { key, id }] of page.slice(0, rows.length).entries()) {
          const row = rows[index];
          yield { key, id, row: row?.key === key ? row : null };
        }
      }
    } finally {
      await outbox.close();
    }
  }
}

function openOutbox({ config, signal, log }: OpenReplayRequest): Promise<CompleteOutbox | null> {
  return config.source.outbox({ pipeline: config.name, signal, log });
}
