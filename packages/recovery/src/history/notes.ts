import {
  serverOf,
  type HistorySpan,
  type IdListStore,
  type KeyMapping,
  type OffsetSeed,
  type Position,
  type SourceIdentity,
} from '@strandline/core';
import { isSameLog, type MappingChanges, type PipelineConfig } from '@strandline/delivery';
import { Ledger } from '../ledger/ledger.js';
import {
  CONTENTS,
  CONTENTS_CHANGED,
  DELETED,
  GAP,
  isLoneDoubt,
  KEYS_CHANGED,
  MOVED,
  ORIGIN,
  REFUTED,
  SERVER_SINCE,
  SERVERS,
  TABLE_MARK,
  TYPES_SINCE,
  type Doubt,
  type GapNote,
  type LoneDoubt,
} from '../ledger/records.js';
import { planOf } from './spans.js';

export type { Doubt, GapNote } from '../ledger/records.js';

const MAX_SERVERS = 100;

/**
 * Names the gap before a span. A repair's span does not exist yet when the repair is planned, so that gap is named
 * after the plan.
 */
export function gapName(span: HistorySpan): string {
  return planOf(span) ?? String(span.id);
}

/**
 * Facts that must outlast the history's entries, such as where the pipeline first started and which gaps it has had.
 * `ledger/records.ts` describes each note. A source without a table has no notes.
 */
export class HistoryNotes {
  /** The notes of all the pipeline's records, as they were read. */
  readonly all: Ledger;

  /** The table of the lists must exist. */
  static async read(lists: IdListStore | undefined, pipeline: string): Promise<HistoryNotes> {
    return new HistoryNotes(await Ledger.read(lists, pipeline));
  }

  private constructor(all: Ledger) {
    this.all = all;
  }

  /** Where the pipeline first started. Undefined if that was before it had a history. */
  get origin(): Position | undefined {
    return this.all.get(ORIGIN) ?? undefined;
  }

  /** Whether the pipeline has read another generation of the log. */
  get hasMoved(): boolean {
    return this.all.has(MOVED);
  }

  /** The latest servers whose logs the pipeline has read. Spans name only the last one of each generation. */
  get servers(): readonly SourceIdentity[] {
    return this.all.get(SERVERS) ?? [];
  }

  /** Where the history ended when an owner came to this server from another one. Undefined if none has noted that. */
  serverSince(server: SourceIdentity): Position | undefined {
    const since = this.all.get(SERVER_SINCE);
    return since !== null && isSameLog(since.identity, server, 'same') ? since.watermark : undefined;
  }

  /**
   * Whether version 0.4.0 has left its table mark. That version compared only the newest rows with the log of a new
   * server, and may have missed others.
   */
  get hadTableMark(): boolean {
    return this.all.has(TABLE_MARK);
  }

  /** The position up to which the log is known to be wrong, because a repair has compared it with the table. */
  get refutedThrough(): OffsetSeed | null {
    return this.all.get(REFUTED);
  }

  /** When the key mapping last changed, in ISO 8601, or empty. Earlier entries have the keys of another mapping. */
  get keysChangedAt(): string {
    return this.all.get(KEYS_CHANGED) ?? '';
  }

  /**
   * When the mapping of type and payload last changed, in ISO 8601, or empty. Earlier entries have the checksums of
   * another mapping. If `mapping` differs from the recorded one, the answer is the present time.
   */
  contentsChangedAt(mapping: KeyMapping | undefined): string {
    const recorded = this.all.get(CONTENTS) ?? {};
    const isChanged = Object.entries(mapping?.contents ?? {}).some(
      ([table, text]) => (recorded[table] ?? text) !== text,
    );
    return isChanged ? new Date().toISOString() : (this.all.get(CONTENTS_CHANGED) ?? '');
  }

  /** @param mapping the mapping by which the rows are read */
  mappingChanges(mapping: KeyMapping | undefined): MappingChanges {
    return {
      keysChangedAt: this.keysChangedAt,
      contentsChangedAt: this.contentsChangedAt(mapping),
      typesSince: this.all.get(TYPES_SINCE) ?? undefined,
    };
  }

  /** Whether the row of an expired entry was deleted, so that the event has left no trace. */
  get hasDeletedRows(): boolean {
    return this.all.has(DELETED);
  }

  /** By `gapName`. */
  get gaps(): ReadonlyMap<string, GapNote> {
    return new Map(this.all.each(GAP).filter(([name]) => !isLoneDoubt(name)));
  }

  /** Whether a gap was noted that no repair has compared with the table. */
  get hasUncomparedGap(): boolean {
    return this.all.each(GAP).some(([, { state }]) => state !== 'compared');
  }

  /** Whether events may have been lost, even if an operator has accepted that. */
  get hasDoubts(): boolean {
    return this.all.each(GAP).some(([, { doubts }]) => doubts.length > 0);
  }

  /** The doubts that no operator has accepted, whether or not they belong to a gap. */
  get openDoubts(): readonly Doubt[] {
    return this.all.each(GAP).flatMap(([, { doubts, isAccepted }]) => (isAccepted ? [] : doubts));
  }

  isOpenDoubt(name: LoneDoubt): boolean {
    return this.all.get(GAP, name)?.isAccepted === false;
  }

  /** @param change `isAccepted: false` brings back a doubt that was accepted */
  setDoubt(name: LoneDoubt, doubt: Doubt, change: { readonly isAccepted?: false } = {}): Promise<void> {
    return this.setGap(name, { state: 'compared', doubts: [doubt], ...change });
  }

  async acceptDoubts(): Promise<void> {
    for (const [name, { doubts, isAccepted }] of this.all.each(GAP))
      if (doubts.length > 0 && !isAccepted) await this.setGap(name, { isAccepted: true });
  }

  async setOrigin(position: Position): Promise<void> {
    if (!this.all.has(ORIGIN)) await this.all.set(ORIGIN, position);
  }

  async setMoved(): Promise<void> {
    if (!this.hasMoved) await this.all.set(MOVED, new Date().toISOString());
  }

  /** @param end where the history ends */
  async addServer(identity: SourceIdentity, end: Position): Promise<void> {
    const [{ servers }, server] = [this, serverOf(identity)];
    if (!servers.some((known) => isSameLog(known, server, 'same')))
      await this.all.set(SERVERS, [...servers, server].slice(-MAX_SERVERS));
    if (this.servers.length > 1 && this.serverSince(server) === undefined)
      await this.all.set(SERVER_SINCE, { identity: server, watermark: end });
  }

  setRefuted({ identity, watermark }: OffsetSeed): Promise<void> {
    return this.all.set(REFUTED, { identity, watermark });
  }

  setKeysChanged(): Promise<void> {
    return this.all.set(KEYS_CHANGED, new Date().toISOString());
  }

  async setContents(mapping: KeyMapping | undefined): Promise<void> {
    if (!this.all.has(TYPES_SINCE)) await this.all.set(TYPES_SINCE, new Date().toISOString());
    const contents = mapping?.contents ?? {};
    if (JSON.stringify(contents) === JSON.stringify(this.all.get(CONTENTS) ?? {})) return;
    const changedAt = this.contentsChangedAt(mapping);
    if (changedAt !== '') await this.all.set(CONTENTS_CHANGED, changedAt);
    await this.all.set(CONTENTS, contents);
  }

  async setDeletedRows(): Promise<void> {
    if (!this.hasDeletedRows) await this.all.set(DELETED, new Date().toISOString());
  }

  /** Undefined if the note is about a gap that ended elsewhere. */
  gap(name: string, endsAt: Position): GapNote | undefined {
    const note = this.all.get(GAP, name) ?? undefined;
    return (note?.endsAt ?? endsAt) === endsAt ? note : undefined;
  }

  /** Creates the note of a gap, or changes some of its fields. */
  setGap(name: string, change: Partial<GapNote>): Promise<void> {
    const fresh = { at: new Date().toISOString(), state: 'open', plan: null, doubts: [] } as const;
    const known = change.endsAt === undefined ? this.all.get(GAP, name) : this.gap(name, change.endsAt);
    return this.all.set(GAP, { ...fresh, isAccepted: false, ...known, ...change }, name);
  }
}

/** Undefined unless the pipeline has a history and a table. */
export function listsOf({
  source,
  deadLetters,
  history,
}: Pick<PipelineConfig, 'source' | 'deadLetters' | 'history'>): IdListStore | undefined {
  return history === undefined || source.given.outbox === undefined ? undefined : deadLetters?.idLists?.();
}
