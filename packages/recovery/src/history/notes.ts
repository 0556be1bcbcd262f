import type {
  HistorySpan,
  IdListStore,
  KeyMapping,
  OffsetSeed,
  Position,
  SourceIdentity,
} from '@strandline/core';
import { isSameLog, serverOf, type PipelineConfig } from '@strandline/delivery';
import { planOf } from './spans.js';

/** A reason why it is unknown whether every event was delivered. */
export interface Doubt {
  readonly code:
    | 'deleted-rows'
    | 'changed-ids'
    | 'reused-ids'
    | 'unrecorded'
    | 'lost-commits'
    | 'hidden-tables'
    | 'missing-ids';
  readonly problem: string;
}

/**
 * The record of the gap before a span. It outlasts the span, so that `verify` still reports the possible loss after the
 * history has expired.
 */
export interface GapNote {
  /** When the gap was first noted, ISO 8601. */
  readonly at: string;
  /**
   * - `open`: the offset was moved past it.
   * - `unrecorded`: a process without a history has delivered it.
   * - `repaired`: the table was compared with the history, and a repair has the rows that were missing.
   */
  readonly state: 'open' | 'unrecorded' | 'repaired';
  /** The plan of that repair; null if no row was missing. */
  readonly plan: string | null;
  /** If the note was written before its span began: where the offset was. It is void if the span begins elsewhere. */
  readonly endsAt?: Position | undefined;
  readonly doubts: readonly Doubt[];
  /** An operator has accepted that the gap may have lost events. */
  readonly isAccepted: boolean;
}

const GAP = 'gap:';
const ORIGIN = 'origin';
const KEYS_CHANGED = 'keys changed';
const CONTENTS = 'contents';
const CONTENTS_CHANGED = 'contents changed';
const DELETED = 'deleted';
const MOVED = 'moved';
const REFUTED = 'refuted';
const SERVERS = 'servers';
const SERVER_SINCE = 'server since';
const MAX_SERVERS = 100;

/** Names the gap before a span. A repair's span does not exist yet when the repair is planned, so it goes by its plan. */
export function gapName(span: HistorySpan): string {
  return planOf(span) ?? String(span.id);
}

/** Facts about a history beside its entries, kept as notes of id lists. A source without a table has none. */
export class HistoryNotes {
  readonly #lists: IdListStore | undefined;
  readonly #pipeline: string;
  readonly #notes: Map<string, string>;

  /** The table of the lists must exist. */
  static async read(lists: IdListStore | undefined, pipeline: string): Promise<HistoryNotes> {
    return new HistoryNotes(lists, pipeline, new Map(await lists?.notes(pipeline)));
  }

  private constructor(lists: IdListStore | undefined, pipeline: string, notes: Map<string, string>) {
    this.#lists = lists;
    this.#pipeline = pipeline;
    this.#notes = notes;
  }

  /** The notes of all the pipeline's lists, as they were read. */
  get all(): ReadonlyMap<string, string> {
    return this.#notes;
  }

  /** Where the pipeline first started. Undefined if that was before it had a history. */
  get origin(): Position | undefined {
    return this.#notes.get(ORIGIN);
  }

  /** Whether the pipeline has read another generation of the log. */
  get hasMoved(): boolean {
    return this.#notes.has(MOVED);
  }

  /** The latest servers whose logs the pipeline has read. Spans name only the last one of each generation. */
  get servers(): readonly SourceIdentity[] {
    return JSON.parse(this.#notes.get(SERVERS) ?? '[]') as SourceIdentity[];
  }

  /** Where the history ended when an owner came to this server from another one. Undefined if none has noted that. */
  serverSince(server: SourceIdentity): Position | undefined {
    const since = JSON.parse(this.#notes.get(SERVER_SINCE) ?? 'null') as OffsetSeed | null;
    return since !== null && isSameLog(since.identity, server, 'same') ? since.watermark : undefined;
  }

  /** Version 0.4.0 left this note. It compared only the newest rows with the log of a new server, and may have missed others. */
  get hadTableMark(): boolean {
    return this.#notes.has('table mark');
  }

  /** Up to this position, the table has shown that the log is wrong. */
  get refutedThrough(): OffsetSeed | null {
    return JSON.parse(this.#notes.get(REFUTED) ?? 'null') as OffsetSeed | null;
  }

  /** Earlier entries have the keys of another mapping. ISO 8601, or empty. */
  get keysChangedAt(): string {
    return this.#notes.get(KEYS_CHANGED) ?? '';
  }

  /** Earlier entries have the checksums of another mapping of type and payload than this one. ISO 8601, or empty. */
  contentsChangedAt(mapping: KeyMapping | undefined): string {
    const recorded = JSON.parse(this.#notes.get(CONTENTS) ?? '{}') as Record<string, string>;
    const isChanged = Object.entries(mapping?.contents ?? {}).some(
      ([table, text]) => (recorded[table] ?? text) !== text,
    );
    return isChanged ? new Date().toISOString() : (this.#notes.get(CONTENTS_CHANGED) ?? '');
  }

  /** Whether the row of an expired entry was deleted, so that the event has left no trace. */
  get hasDeletedRows(): boolean {
    return this.#notes.has(DELETED);
  }

  /** By `gapName`. */
  get gaps(): ReadonlyMap<string, GapNote> {
    const notes = [...this.#notes].filter(([list]) => list.startsWith(GAP));
    return new Map(notes.map(([list, note]) => [list.slice(GAP.length), JSON.parse(note) as GapNote]));
  }

  async setOrigin(position: Position): Promise<void> {
    if (!this.#notes.has(ORIGIN)) await this.#set(ORIGIN, position);
  }

  async setMoved(): Promise<void> {
    if (!this.hasMoved) await this.#set(MOVED, new Date().toISOString());
  }

  /** @param end where the history ends */
  async addServer(identity: SourceIdentity, end: Position): Promise<void> {
    const [{ servers }, server] = [this, serverOf(identity)];
    if (!servers.some((known) => isSameLog(known, server, 'same')))
      await this.#set(SERVERS, JSON.stringify([...servers, server].slice(-MAX_SERVERS)));
    if (this.servers.length > 1 && this.serverSince(server) === undefined)
      await this.#set(SERVER_SINCE, JSON.stringify({ identity: server, watermark: end }));
  }

  setRefuted({ identity, watermark }: OffsetSeed): Promise<void> {
    return this.#set(REFUTED, JSON.stringify({ identity, watermark }));
  }

  setKeysChanged(): Promise<void> {
    return this.#set(KEYS_CHANGED, new Date().toISOString());
  }

  async setContents(mapping: KeyMapping | undefined): Promise<void> {
    const text = JSON.stringify(mapping?.contents ?? {});
    if (text === (this.#notes.get(CONTENTS) ?? '{}')) return;
    const changedAt = this.contentsChangedAt(mapping);
    if (changedAt !== '') await this.#set(CONTENTS_CHANGED, changedAt);
    await this.#set(CONTENTS, text);
  }

  async setDeletedRows(): Promise<void> {
    if (!this.hasDeletedRows) await this.#set(DELETED, new Date().toISOString());
  }

  /** Undefined if the note is about a gap that ended elsewhere. */
  gap(name: string, endsAt: Position): GapNote | undefined {
    const note = this.gaps.get(name);
    return (note?.endsAt ?? endsAt) === endsAt ? note : undefined;
  }

  /** Creates the note of a gap, or changes some of its fields. */
  setGap(name: string, change: Partial<GapNote>): Promise<void> {
    const fresh: GapNote = {
      at: new Date().toISOString(),
      state: 'open',
      plan: null,
      doubts: [],
      isAccepted: false,
    };
    const known = change.endsAt === undefined ? this.gaps.get(name) : this.gap(name, change.endsAt);
    return this.#set(GAP + name, JSON.stringify({ ...fresh, ...known, ...change }));
  }

  async #set(list: string, note: string): Promise<void> {
    await this.#lists?.setNote(this.#pipeline, list, note);
    this.#notes.set(list, note);
  }
}

/** Undefined unless the pipeline has a history and a table. */
export function listsOf({
  source,
  deadLetters,
  history,
}: Pick<PipelineConfig, 'source' | 'deadLetters' | 'history'>): IdListStore | undefined {
  return history === undefined || source.outbox === undefined ? undefined : deadLetters?.idLists?.();
}
