import type { LogReader, OutboxEvent, OutboxReader, Position } from '@strandline/core';
import { ROWS_PER_QUERY } from '../../delivery/history/restore.js';
import type { Timeline } from '../../delivery/history/timeline.js';
import { problemOf, type PipelineError } from '../../support/errors.js';
import { inSnapshotError, sentenceOf } from '../replay/incomplete.js';
import { isEvent, referencesAt, rowError } from '../replay/older-rows.js';
import type { OpenReplayRequest } from '../replay/open-replay.js';
import { noTable, RecordedLog, refuseDuringRepair } from '../replay/recorded-log.js';
import { timelinePosition } from '../replay/replay-start.js';
import { decodePosition } from '../../support/position.js';
import { coverage, type Coverage } from '../coverage/coverage.js';
import type { PlanSettings } from './plan.js';

const HAS_OLDER_ROWS =
  'The key has outbox rows that are older than the history. To replay them too, add --from-table.';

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
  readonly #start: PlanSettings['start'];
  /** Null if no key is left. */
  readonly #covered: Coverage | null;

  /** @param keys those that are still to be replayed */
  static async check(
    replay: OpenReplayRequest,
    timeline: Timeline,
    { start, isOrigin }: PlanSettings,
    keys: ReadonlySet<string>,
  ): Promise<KeyRanges> {
    if (keys.size === 0) return new KeyRanges(replay, start, null, null);
    const { fromTable } = replay.request;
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
      const covered = await coverage(timeline, { after, until, isOrigin, outbox, fromTable }, keys);
      return new KeyRanges(replay, start, covered, fromTable ? (outbox?.order ?? null) : null);
    } finally {
      await outbox?.close();
    }
  }

  private constructor(
    replay: OpenReplayRequest,
    start: PlanSettings['start'],
    covered: Coverage | null,
    tableOrder: string | null,
  ) {
    this.#replay = replay;
    this.#start = start;
    this.#covered = covered;
    this.tableOrder = tableOrder;
  }

  /** Sentences that say what every key may lack, although nothing shows that it does. */
  get omissions(): readonly string[] {
    return (this.#covered?.omissions ?? []).filter(({ cause }) => cause === 'rows unknown').map(sentenceOf);
  }

  /** Why the key is incomplete, as far as that is known before its range is opened. */
  problemOf(key: string): string | null {
    if (this.#covered?.verdict(key) !== 'missing') return null;
    const known = this.#covered.omissions.filter(({ cause }) => cause !== 'rows unknown');
    return known.length === 0 ? HAS_OLDER_ROWS : known.map(sentenceOf).join(' ');
  }

  /** Up to the present end of the log. Without `allowIncomplete`, the caller must leave out the incomplete keys. */
  async open(keys: readonly string[]): Promise<GroupRange> {
    const incomplete = new Map<string, string>();
    for await (const { key, id, row } of this.#olderRows(keys))
      if (!isEvent(row) && !incomplete.has(key)) incomplete.set(key, problemOf(rowError(id)));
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
    const { reader, omissions } = await recorded.open({ ...range, group: { keys, rows, onIncomplete } });
    if (omissions.length > 0) for (const key of keys) incomplete.set(key, omissions.join(' '));
    return { reader, until: state.head, incomplete };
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
    const all = keys.flatMap((key) => (this.#covered?.olderRows.get(key) ?? []).map((id) => ({ key, id })));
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
