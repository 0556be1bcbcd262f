import type { LogReader, OutboxEvent, OutboxReader, Position } from '@strandline/core';
import { decodePosition, problemOf, type PipelineError } from '@strandline/delivery';
import { ROWS_PER_QUERY } from '../history/restore.js';
import type { Timeline, TimelineRequest } from '../history/timeline.js';
import { LAST_RESORT, noTable, rowError, sentenceOf } from '../replay/incomplete.js';
import { isEvent, referencesAt } from '../replay/older-rows.js';
import type { OpenReplayRequest } from '../replay/open-replay.js';
import { openPinned, refuseDuringRepair } from '../replay/recorded-log.js';
import { timelinePosition } from '../replay/replay-start.js';
import { coverage, isDoubt, type Omission } from '../coverage/coverage.js';
import { judgeOlderEvents } from '../coverage/older-events.js';
import type { PlanSettings } from './plan.js';

const HAS_OLDER_ROWS =
  'The key has outbox rows that are older than the history. To replay them too, add --from-table.';

/** What is known about the keys before their ranges are opened. */
interface Checked {
  /** Sentences that say what a key may lack, although nothing shows that it does. */
  readonly doubts: readonly string[];
  readonly olderRows: ReadonlyMap<string, readonly string[]>;
  readonly tableOrder: string | null;
  omissionsOf(key: string): readonly Omission[];
}

const NO_KEYS: Checked = { doubts: [], olderRows: new Map(), tableOrder: null, omissionsOf: () => [] };

export interface GroupRange {
  readonly reader: LogReader;
  readonly until: Position;
  /** The keys whose range lacks events, with the reason. */
  readonly incomplete: ReadonlyMap<string, string>;
}

/** Opens the range of a replay for one group of keys after another. */
export class KeyRanges {
  readonly tableOrder: string | null;
  readonly #replay: OpenReplayRequest;
  readonly #history: TimelineRequest;
  readonly #start: PlanSettings['start'];
  readonly #checked: Checked;

  /** @param keys those that are still to be replayed */
  static async check(
    replay: OpenReplayRequest,
    timeline: Timeline,
    { start, isOrigin }: PlanSettings,
    keys: ReadonlySet<string>,
  ): Promise<KeyRanges> {
    if (keys.size === 0) return new KeyRanges(replay, timeline, start, NO_KEYS);
    const { fromTable, isStrict } = replay.request;
    const at = decodePosition(start.after);
    const after =
      at.kind === 'older row'
        ? at.history
        : await timelinePosition(timeline, { ...start, watermark: start.after });
    const until = timeline.state.head;
    refuseDuringRepair(timeline, after, until);
    const outbox = !isOrigin || fromTable ? await openOutbox(replay) : null;
    if (fromTable && outbox === null) throw noTable();
    try {
      const range = { after, isOrigin, outbox, fromTable, isStrict, keys, keptUntil: until };
      const older = await judgeOlderEvents(timeline, range);
      await older.rows?.join.close();
      const { omissions } = await coverage(timeline, { after, until });
      const doubts = new Map<string, Omission>();
      for (const key of isStrict ? [] : keys)
        for (const doubt of [...older.omissionsOf(key), ...omissions].filter(isDoubt))
          doubts.set(doubt.cause, doubt);
      const hasRows = fromTable && older.rows !== null && (!isStrict || older.rows.count > 0);
      return new KeyRanges(replay, timeline, start, {
        doubts: [...doubts.values()].map(sentenceOf),
        olderRows: older.rows?.ofKeys ?? new Map<string, string[]>(),
        tableOrder: hasRows ? (outbox?.order ?? null) : null,
        omissionsOf: (key) => [...older.omissionsOf(key), ...omissions],
      });
    } finally {
      await outbox?.close();
    }
  }

  private constructor(
    replay: OpenReplayRequest,
    timeline: Timeline,
    start: PlanSettings['start'],
    checked: Checked,
  ) {
    this.#replay = replay;
    this.#history = timeline.request;
    this.#start = start;
    this.#checked = checked;
    this.tableOrder = checked.tableOrder;
  }

  /** Sentences that say what a key may lack, although nothing shows that it does. In strict mode, such a key has a problem instead. */
  get omissions(): readonly string[] {
    return this.#checked.doubts;
  }

  /** Why the key is incomplete, as far as that is known before its range is opened. */
  problemOf(key: string): string | null {
    const { isStrict, allowIncomplete } = this.#replay.request;
    const known = this.#checked.omissionsOf(key).filter((omission) => isStrict || !isDoubt(omission));
    if (known.length === 0) return null;
    if (known.every(({ cause }) => cause === 'rows left out')) return HAS_OLDER_ROWS;
    return [...known.map(sentenceOf), ...(isStrict && !allowIncomplete ? [LAST_RESORT] : [])].join(' ');
  }

  /** Up to the present end of the log. Without `allowIncomplete`, the caller must leave out the incomplete keys. */
  async open(keys: readonly string[]): Promise<GroupRange> {
    const incomplete = new Map<string, string>();
    for await (const { key, id, row } of this.#olderRows(keys))
      if (!isEvent(row) && !incomplete.has(key)) incomplete.set(key, problemOf(rowError(id, false)));
    const { config, request } = this.#replay;
    const state = await config.source.inspect(this.#history.opening);
    const onIncomplete = (key: string, error: PipelineError): boolean => {
      if (!incomplete.has(key)) incomplete.set(key, problemOf(error));
      return request.allowIncomplete;
    };
    const hasRows = request.fromTable && keys.some((key) => this.#checked.olderRows.has(key));
    const rows = hasRows ? (): AsyncIterable<readonly OutboxEvent[]> => this.#read(keys, incomplete) : null;
    const range = { ...request, from: this.#start, until: state.head, before: null };
    const { reader, omissions } = await openPinned(this.#history, state, {
      ...range,
      group: { keys, rows, onIncomplete },
    });
    if (omissions.length > 0) for (const key of keys) incomplete.set(key, omissions.join(' '));
    return { reader, until: state.head, incomplete };
  }

  async *#read(
    keys: readonly string[],
    incomplete: ReadonlyMap<string, string>,
  ): AsyncGenerator<readonly OutboxEvent[]> {
    const { allowIncomplete, isStrict } = this.#replay.request;
    for await (const { id, row } of this.#olderRows(
      keys.filter((key) => allowIncomplete || (!incomplete.has(key) && this.problemOf(key) === null)),
    )) {
      if (isEvent(row)) yield [row];
      else if (!allowIncomplete) throw rowError(id, isStrict);
    }
  }

  /** `row` is null if it was deleted, or has another key by now. */
  async *#olderRows(
    keys: readonly string[],
  ): AsyncGenerator<{ readonly key: string; readonly id: string; readonly row: OutboxEvent | null }> {
    const at = decodePosition(this.#start.after);
    const history = at.kind === 'older row' ? at.history : '';
    const all = keys.flatMap((key) => (this.#checked.olderRows.get(key) ?? []).map((id) => ({ key, id })));
    const outbox = all.length === 0 ? null : await openOutbox(this.#replay);
    try {
      for (let from = 0; outbox !== null && from < all.length; from += ROWS_PER_QUERY) {
        const page = all.slice(from, from + ROWS_PER_QUERY);
        const rows = await outbox.read(
          referencesAt(page.map(({ id }, index) => ({ id, history, row: from + index + 1 }))),
        );
        for (const [index, { key, id }] of page.entries()) {
          const row = rows[index];
          yield { key, id, row: row?.key === key ? row : null };
        }
      }
    } finally {
      await outbox?.close();
    }
  }
}

async function openOutbox({ config, signal, log }: OpenReplayRequest): Promise<OutboxReader | null> {
  return (await config.source.outbox?.({ pipeline: config.name, signal, log })) ?? null;
}
