import type { LogReader, OutboxEvent, OutboxReader, Position } from '@strandline/core';
import { ROWS_PER_QUERY } from '../../delivery/history/restore.js';
import type { Timeline } from '../../delivery/history/timeline.js';
import { PipelineError, problemOf } from '../../support/errors.js';
import { inSnapshotError } from '../replay/incomplete.js';
import { isEvent, OlderRows, referencesAt, rowError } from '../replay/older-rows.js';
import type { OpenReplayRequest } from '../replay/open-replay.js';
import { NOT_FROM_ORIGIN, noTable, RecordedLog, ROWS_DELETED, ROWS_UNKNOWN } from '../replay/recorded-log.js';
import { hasLostRows, timelinePosition } from '../replay/replay-start.js';
import { rowsWithIds } from '../../support/current-rows.js';
import { decodePosition } from '../../support/position.js';
import type { PlanSettings } from './plan.js';

const HAS_OLDER_ROWS =
  'The key has outbox rows that are older than the history. To replay them too, add --from-table.';

/** The ids of older rows are kept in memory. */
const MAX_OLDER_ROWS = 2_000_000;

export interface GroupRange {
  readonly reader: LogReader;
  readonly until: Position;
  /** The keys whose range lacks events, with the reason. */
  readonly incomplete: ReadonlyMap<string, string>;
}

/** Knows which keys lack events in the range of a replay, and opens that range for a group of keys. */
export class KeyRanges {
  /** Sentences that say what every key may lack, although nothing shows that it does. */
  readonly omissions: string[] = [];
  tableOrder: string | null = null;
  readonly #replay: OpenReplayRequest;
  readonly #start: PlanSettings['start'];
  /** Why no key is known to be complete; empty if there is no such reason. */
  #problem = '';
  /** By key, the ids of its rows that precede the history. Without `fromTable` only the keys are kept. */
  readonly #older = new Map<string, string[]>();

  /** @param keys those that are still to be replayed */
  static async check(
    replay: OpenReplayRequest,
    timeline: Timeline,
    { start, isOrigin }: PlanSettings,
    keys: ReadonlySet<string>,
  ): Promise<KeyRanges> {
    const ranges = new KeyRanges(replay, start);
    if (keys.size === 0) return ranges;
    if (!isOrigin || replay.request.fromTable) await ranges.#findOlderRows(timeline, isOrigin, keys);
    const { reader, omissions } = await ranges.#open([], new Map());
    await reader.close();
    ranges.#problem ||= omissions.join(' ');
    return ranges;
  }

  private constructor(replay: OpenReplayRequest, start: PlanSettings['start']) {
    this.#replay = replay;
    this.#start = start;
  }

  /** Why the key is incomplete, as far as that is known before its range is opened. */
  problemOf(key: string): string | null {
    if (this.#problem !== '') return this.#problem;
    return this.#older.has(key) && !this.#replay.request.fromTable ? HAS_OLDER_ROWS : null;
  }

  /** Up to the present end of the log. Without `allowIncomplete`, the caller must leave out the incomplete keys. */
  async open(keys: readonly string[]): Promise<GroupRange> {
    const incomplete = new Map<string, string>();
    for await (const { key, id, row } of this.#olderRows(keys))
      if (!isEvent(row) && !incomplete.has(key)) incomplete.set(key, problemOf(rowError(id)));
    const { reader, until, omissions } = await this.#open(keys, incomplete);
    if (omissions.length > 0) for (const key of keys) incomplete.set(key, omissions.join(' '));
    return { reader, until, incomplete };
  }

  async #open(
    keys: readonly string[],
    incomplete: Map<string, string>,
  ): Promise<Omit<GroupRange, 'incomplete'> & { readonly omissions: readonly string[] }> {
    const { config, request, signal, log } = this.#replay;
    const opening = { pipeline: config.name, signal, log };
    const state = await config.source.inspect(opening);
    const recorded = await RecordedLog.of(config, opening, state);
    if (recorded === null) throw inSnapshotError();
    const onIncomplete = (key: string, error: PipelineError): boolean => {
      if (!incomplete.has(key)) incomplete.set(key, problemOf(error));
      return request.allowIncomplete;
    };
    const rows = request.fromTable ? { read: () => this.#read(keys, incomplete) } : null;
    const range = { ...request, from: this.#start, until: state.head, before: null };
    return { ...(await recorded.open({ ...range, group: { keys, rows, onIncomplete } })), until: state.head };
  }

  async #findOlderRows(timeline: Timeline, isOrigin: boolean, keys: ReadonlySet<string>): Promise<void> {
    const { fromTable } = this.#replay.request;
    const outbox = await this.#outbox();
    if (outbox === null) {
      if (fromTable) throw noTable();
      this.#problem = NOT_FROM_ORIGIN;
      return;
    }
    const { after, identity } = this.#start;
    const at = decodePosition(after);
    const history =
      at.kind === 'older row' ? at.history : await timelinePosition(timeline, { watermark: after, identity });
    const rows = new OlderRows(outbox, { row: 0, id: '', history });
    try {
      // Nothing was recorded of the rows from before a history that was turned on later. Any deleted row casts doubt on them.
      const isLate = !isOrigin && timeline.notes.origin === undefined;
      const checked = isLate ? timeline.state.head : history;
      if (!isOrigin && (await hasLostRows(timeline, checked, (ids) => outbox.existing(ids))))
        this.#problem = ROWS_DELETED;
      else if (isLate) this.omissions.push(ROWS_UNKNOWN);
      if (fromTable) this.tableOrder = rows.order;
      else if (this.#problem !== '') return;
      let count = 0;
      for await (const ids of rows.ids(timeline)) {
        this.#replay.signal.throwIfAborted();
        for (const row of await rowsWithIds(outbox, ids)) {
          if (row === null) this.#problem = ROWS_DELETED;
          else if (keys.has(row.key)) count += this.#addOlder(row);
        }
        if (count > MAX_OLDER_ROWS) throw tooManyRows();
      }
    } finally {
      await rows.close();
    }
  }

  /** Returns how many ids it has kept. */
  #addOlder({ key, id }: OutboxEvent): number {
    const ids = this.#older.get(key) ?? [];
    this.#older.set(key, ids);
    if (!this.#replay.request.fromTable) return 0;
    ids.push(id);
    return 1;
  }

  async *#read(
    keys: readonly string[],
    incomplete: ReadonlyMap<string, string>,
  ): AsyncGenerator<readonly OutboxEvent[]> {
    const { allowIncomplete } = this.#replay.request;
    for await (const { id, row } of this.#olderRows(
      keys.filter((key) => allowIncomplete || !incomplete.has(key)),
    )) {
      if (isEvent(row)) yield [row];
      else if (!allowIncomplete) throw rowError(id);
    }
  }

  /** `row` is null if it was deleted, or has another key by now. */
  async *#olderRows(
    keys: readonly string[],
  ): AsyncGenerator<{ readonly key: string; readonly id: string; readonly row: OutboxEvent | null }> {
    const at = decodePosition(this.#start.after);
    const history = at.kind === 'older row' ? at.history : '';
    const all = keys.flatMap((key) => (this.#older.get(key) ?? []).map((id) => ({ key, id })));
    const outbox = all.length === 0 ? null : await this.#outbox();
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

  async #outbox(): Promise<OutboxReader | null> {
    const { config, signal, log } = this.#replay;
    return (await config.source.outbox?.({ pipeline: config.name, signal, log })) ?? null;
  }
}

function tooManyRows(): Error {
  return new PipelineError(
    'REPLAY_CONFIG',
    `These keys have more than ${String(MAX_OLDER_ROWS)} outbox rows that are older than the history.`,
    'Divide the keys among several files, and start the replay with --restart.',
  );
}
