import { createHash } from 'node:crypto';
import { withRemedy } from './held-back.js';
import {
  advise,
  forPipeline,
  joined,
  parseIdentity,
  strandline,
  type ControlStore,
  type HeldBack,
  type HistoryState,
  type HistoryStore,
  type Offset,
  type OldPartition,
  type OutboxPruner,
  type RecordedId,
  type Remedy,
  type RowKey,
  type RowScan,
  type SourceIdentity,
} from '@strandline/core';
import { decodeProgress, entryKey, isSameLog, recordsOf, releaseCommand } from '@strandline/delivery';
import { TABLE_PREFIX } from '../history/erasures.js';
import { isPinned, pinningReplays, whileDeleting } from '../history/pin.js';
import { isLogSpan } from '../history/spans.js';
import type { GapRows } from './gap-rows.js';
import type { PipelineRegistry } from './registry.js';

export interface HistoryGuardOptions {
  readonly pruner: OutboxPruner;
  readonly registry: PipelineRegistry;
  /** The pruning pipeline's history store, if it has a SQL store. */
  readonly store: HistoryStore | undefined;
  /** The pruning pipeline, and whether it is configured to record a history. */
  readonly pipeline: string;
  readonly isRecording: boolean;
  readonly controls: ControlStore;
  readonly gapRows?: GapRows | undefined;
}

interface Recording {
  readonly pipeline: string;
  /** The history has never had a gap, so any settled row that it lacks predates it. */
  readonly isContinuous: boolean;
  /** Its offset has changed since its owner last ran. */
  readonly isMoved: boolean;
  /** Translates an event id of the pruning pipeline into this pipeline's id for the same row. */
  readonly idOf: (id: string) => string;
}

type Verdict = 'free' | 'needed' | 'unrecorded';

/**
 * Keeps the old rows that a pipeline's history still depends on.
 *
 * An offset beyond a row does not prove that the row was delivered. If an operator has moved the offset past the events
 * 3 and 4, their rows are the only copy from which a repair can deliver them. So a row is kept in these cases:
 *
 * - A history has not recorded it as settled. A history that has never had a gap may lack the row, which then predates
 *   it, but at least one history must have it.
 * - A replay within the retention needs the row, as when its history entry has no payload.
 * - A running or unfinished replay has pinned a history. That keeps all rows.
 */
export class HistoryGuard {
  /** Old rows seen since `refresh` that were not recorded. */
  unrecorded = 0;
  readonly #options: HistoryGuardOptions;
  readonly #ids = new WeakMap<RowKey, string>();
  /** For each partition that was found free since `refresh`, a digest of its rows' ids. */
  readonly #freed = new Set<string>();
  #recordings: readonly Recording[] = [];
  /** Pipelines that record a history that cannot be consulted from here. They keep every row. */
  #unreadable: readonly string[] = [];
  /** The pipelines whose history has a pin. `#hasKeptRows` says whether a pin has kept an old row since `refresh`. */
  #pinned: readonly { readonly pipeline: string; readonly replays: readonly string[] }[] = [];
  #hasKeptRows = false;

  constructor(options: HistoryGuardOptions) {
    this.#options = options;
  }

  get isActive(): boolean {
    return this.#recordings.length + this.#unreadable.length > 0;
  }

  /** Finds the pipelines on this outbox that record a history. */
  async refresh(): Promise<void> {
    const { pruner, registry, store, isRecording } = this.#options;
    const recordings: Recording[] = [];
    const unreadable: string[] = [];
    const found = await registry.all();
    const own = found.find(({ pipeline }) => pipeline === this.#options.pipeline);
    for (const { pipeline, offset, identity } of found) {
      // A pipeline without an offset has settled nothing, so no row gets this far.
      if (offset === null || pruner.relationOf(identity) === 'other') continue;
      // An offset under another scope, such as `billing/shop.3f9a1c0e`, has no history by that name. If the stores know
      // `billing`, that entry has it.
      if (found.some((one) => pipeline.startsWith(`${one.pipeline}/`))) continue;
      const records =
        (isRecording && pipeline === own?.pipeline) || recordsOf(identity).historyMark !== undefined;
      // An offset without `historyMark` shows that the pipeline keeps no history. That holds only if an owner has saved
      // the offset, because an operator's change removes the mark too.
      if (!records && decodeProgress(offset).isCommitted) continue;
      const state = (await store?.state(pipeline)) ?? null;
      const idOf = (id: string): string => idFor(identity, own?.identity ?? identity, id);
      if (state !== null)
        recordings.push({
          pipeline,
          idOf,
          isContinuous: isContinuous(state, offset),
          isMoved: state.epoch !== offset.epoch,
        });
      else if (records) unreadable.push(pipeline);
    }
    this.#recordings = recordings;
    this.#unreadable = unreadable;
    this.unrecorded = 0;
    this.#freed.clear();
    this.#hasKeptRows = false;
    await this.#findPins();
  }

  /** Runs a deletion, unless a replay has begun since the rows were found free. */
  async unlessPinned<T>(remove: () => Promise<T>): Promise<T | 'pinned'> {
    const { store } = this.#options;
    const names = this.#recordings.map(({ pipeline }) => pipeline);
    if (store === undefined) return remove();
    return whileDeleting(store, names, async () => {
      await this.#findPins();
      return this.#keepsAll() ? 'pinned' : remove();
    });
  }

  /** The pruner's `look`, without the rows that must stay. */
  async look(after: RowKey | null, limit: number): Promise<RowScan> {
    const { pruner } = this.#options;
    if (this.#unreadable.length > 0) return { old: [], looked: 0, last: null };
    const { old, ids = [], ...rest } = await pruner.look(after, limit, true);
    for (const [index, id] of ids.entries()) this.#ids.set(old[index] ?? [], id);
    return { ...rest, old: await this.free(old) };
  }

  /** Filters the rows from `look` to those that may be deleted. */
  async free(keys: readonly RowKey[]): Promise<readonly RowKey[]> {
    if (!this.isActive) return keys;
    const verdicts = await this.#classify(keys.map((key) => this.#ids.get(key)));
    this.unrecorded += verdicts.filter((verdict) => verdict === 'unrecorded').length;
    return keys.filter((_, index) => verdicts[index] === 'free');
  }

  /**
   * Whether every row of a partition may be deleted. The history forgets expired ids once their rows have left the table, so a
   * detached partition is also free if it has the same rows as when it was found free.
   */
  async frees(partition: OldPartition): Promise<boolean> {
    const { pruner } = this.#options;
    if (!this.isActive) return true;
    if (this.#unreadable.length > 0 || pruner.idsIn === undefined) return false;
    const hash = createHash('sha256');
    let isFree = true;
    for await (const ids of pruner.idsIn(partition)) {
      hash.update(JSON.stringify(ids));
      isFree &&= (await this.#classify(ids)).every((verdict) => verdict === 'free');
      if (!isFree && !partition.setAside) return false;
    }
    const digest = hash.digest('hex');
    if (isFree) this.#freed.add(digest);
    return this.#freed.has(digest);
  }

  /** How many old rows of the whole table may be deleted. */
  async count(): Promise<number> {
    let count = 0;
    for (let after: RowKey | null = []; after !== null;) {
      const { old, last }: RowScan = await this.look(after, Infinity);
      count += old.length;
      after = last;
    }
    return count;
  }

  /** Rows within the retention are not reported: they become free by themselves. */
  heldBack(): readonly HeldBack[] {
    if (this.#hasKeptRows)
      return this.#pinned.map(({ pipeline, replays }) =>
        withRemedy(
          { who: `a replay of ${pipeline}`, at: null, why: PINNED },
          finishOrAbandon(replays),
          pipeline,
        ),
      );
    const elsewhere = this.#unreadable.map((pipeline) => ({
      who: `pipeline ${pipeline}`,
      at: null,
      why: "its history is not in the pruning pipeline's deadLetters database. Give both the same one, and start it once",
    }));
    if (this.unrecorded === 0) return elsewhere;
    const who = `the history of ${this.#recordings.map(({ pipeline }) => pipeline).join(', ')}`;
    const lists = this.#recordings.map(({ pipeline }) => forPipeline(strandline('verify'), pipeline));
    const remedy = advise`${joined(lists, ' or ')} lists those that were missed; rows older than the history must be deleted by hand`;
    const held = { who, at: null, why: 'some old rows were never recorded as read' };
    return [...elsewhere, withRemedy(held, remedy, this.#options.pipeline)];
  }

  async #findPins(): Promise<void> {
    const { store, controls, pipeline: own } = this.#options;
    const pinned = [];
    for (const { pipeline } of this.#recordings) {
      const holds = pipeline === own ? controls : undefined;
      if (store && (await isPinned(store, pipeline, holds)))
        pinned.push({ pipeline, replays: await pinningReplays(store, pipeline, holds) });
    }
    this.#pinned = pinned;
  }

  /** Whether a pin keeps all rows. Call it only when rows are due for deletion, because `heldBack` then reports the pin. */
  #keepsAll(): boolean {
    return (this.#hasKeptRows = this.#pinned.length > 0);
  }

  /** The ids that `GapRows` finds in any history. */
  async #gapRows(ids: readonly string[]): Promise<ReadonlySet<string>> {
    const { gapRows } = this.#options;
    const found = new Set<string>();
    for (const { pipeline, isContinuous, isMoved, idOf } of this.#recordings) {
      if (gapRows === undefined || isContinuous || ids.length === 0) continue;
      for (const id of await gapRows.among(pipeline, isMoved, ids, idOf)) found.add(id);
    }
    return found;
  }

  /** An id is undefined if the pruner cannot name it. */
  async #classify(ids: readonly (string | undefined)[]): Promise<Verdict[]> {
    if (ids.length > 0 && this.#keepsAll()) return ids.map(() => 'needed');
    const named = ids.filter((id) => id !== undefined);
    const histories: (Recording & { readonly known: ReadonlyMap<string, RecordedId> | undefined })[] = [];
    for (const recording of this.#recordings)
      histories.push({
        ...recording,
        known: await this.#options.store?.lookUp(recording.pipeline, named.map(recording.idOf)),
      });
    const ofGaps = await this.#gapRows(named);
    return ids.map((id) => {
      if (id === undefined || this.#unreadable.length > 0) return 'needed';
      if (ofGaps.has(id)) return 'unrecorded';
      const records = histories.map(({ known, idOf }) => known?.get(idOf(id)));
      const isMissed = histories.some(({ isContinuous }, index) =>
        records[index] === undefined ? !isContinuous : records[index].pending,
      );
      if (isMissed || records.every((record) => record === undefined)) return 'unrecorded';
      return records.some((record) => record?.needsRow === true) ? 'needed' : 'free';
    });
  }
}

const PINNED = 'a rebuild, replay or startFrom is running or unfinished, and may need the rows';

export function finishOrAbandon(replays: readonly string[]): Remedy {
  return replays.length === 0
    ? advise`Finish it, or abandon it by releasing the key replay:NAME, with the name that --as gave it. ${strandline('keys', 'list')} shows those that hold keys.`
    : advise`Finish it, or abandon it with ${joined(
        replays.map((name) => releaseCommand(entryKey(name, undefined))),
        ' and ',
      )}.`;
}

/**
 * Whether a history is known to have had no gap, so that any settled row which it lacks must predate it. That requires
 * that no span has expired, that each span of the log begins where the previous one ends, and that the offset has not
 * changed since its owner last ran.
 */
export function isContinuous({ spans, epoch }: HistoryState, offset: Offset): boolean {
  const inLog = spans.filter(isLogSpan);
  const touches = inLog.every(({ after, identity, obsolete }, index) => {
    const previous = inLog[index - 1];
    const follows =
      previous === undefined || (previous.through === after && isSameLog(previous.identity, identity, 'any'));
    return follows && !obsolete;
  });
  return inLog.length > 0 && touches && spans.at(-1)?.id === spans.length && epoch === offset.epoch;
}

/**
 * The event id that another pipeline gives to the same row. A table in `outboxes` prefixes its ids with the table's
 * name, and the table in `outbox` does not, so one row can be `7` in one pipeline and `TABLE:7` in another.
 */
export function idFor(ofOther: SourceIdentity, ofOwn: SourceIdentity, id: string): string {
  const [own, other] = [parseIdentity(ofOwn), parseIdentity(ofOther)];
  const [ownTable = '', otherTable = ''] = [own.table, other.table];
  if (ownTable === otherTable) return id;
  const hasPrefix = own.outboxes !== undefined && (ownTable === '' || TABLE_PREFIX.test(id));
  if (!hasPrefix) return other.outboxes === undefined ? id : `${ownTable}:${id}`;
  return otherTable !== '' && id.startsWith(`${otherTable}:`) ? id.slice(otherTable.length + 1) : id;
}
