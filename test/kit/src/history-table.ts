import {
  keyStampOf,
  UNDELIVERABLE_CHECKSUM,
  withNote,
  type EntryPlace,
  type EventStory,
  type HistoryEntry,
  type HistoryHold,
  type HistorySegment,
  type HistorySpan,
  type HistoryState,
  type HistoryWrite,
  type RecordedId,
  type RememberedId,
} from '@strandline/core';

/** Far fewer than in SQL, so that a few events already fill several segments. */
const SEGMENT_ENTRIES = 3;
/** A segment accepts entries for this share of the retention, as in SQL. */
const SEGMENT_AGE = 1 / 16;

export interface StoredSegment extends HistorySegment {
  readonly openedAt: number;
  readonly entries: readonly HistoryEntry[];
}

/** The history of one pipeline, with the rules of `packages/stores/src/sql/history`. Stored values are never mutated. */
export class HistoryTable {
  epoch = 0;
  /** Its server has changed since the last claim. */
  isRestored = false;
  revision = 0;
  retention = 0;
  payloads = false;
  /** Ordered by id. */
  segments: readonly StoredSegment[] = [];
  pending = new Set<string>();
  /** Each id's latest expired entry. */
  remembered = new Map<string, RememberedId>();
  /** The keys of each discarded id. */
  discarded = new Map<string, readonly string[]>();
  accepted = new Map<string, number>();
  stories = new Map<string, readonly EventStory[]>();
  holds = new Map<string, HistoryHold>();
  #spans = new Map<number, { readonly span: HistorySpan; readonly writtenAt: number }>();
  #lastSegment = 0;

  copy(): HistoryTable {
    const copy = Object.assign(new HistoryTable(), this);
    copy.pending = new Set(this.pending);
    copy.remembered = new Map(this.remembered);
    copy.discarded = new Map(this.discarded);
    copy.accepted = new Map(this.accepted);
    copy.stories = new Map(this.stories);
    copy.holds = new Map(this.holds);
    copy.#spans = new Map(this.#spans);
    copy.#lastSegment = this.#lastSegment;
    return copy;
  }

  state(): HistoryState {
    const { epoch, revision, retention, payloads } = this;
    const spans = [...this.#spans.values()].map(({ span }) => span).sort((a, b) => a.id - b.id);
    return { epoch, revision, retention, payloads, spans };
  }

  write({ spans, append, pending, settled }: HistoryWrite, now: number): void {
    for (const span of spans) {
      // Only expiry moves the start of an existing span.
      const { after, since } = this.#spans.get(span.id)?.span ?? span;
      this.#spans.set(span.id, { span: { ...span, after, since }, writtenAt: now });
    }
    if (append !== null) this.#append(append, now);
    for (const id of settled) this.pending.delete(id);
    for (const id of pending) this.pending.add(id);
    this.revision += 1;
  }

  addStories(notes: readonly EventStory[]): void {
    for (const note of notes) this.stories.set(note.id, withNote(this.stories.get(note.id) ?? [], note));
  }

  /** Segments that were last written before this time are past the retention. */
  cutoff(now: number): number {
    const held = [...this.holds.values()].filter(({ lapsesAt }) => lapsesAt >= now);
    return Math.min(now - this.retention, ...held.map(({ cutoff }) => cutoff));
  }

  lookUp(id: string, now: number, withEntries: boolean): RecordedId | undefined {
    const found = this.segments.flatMap((segment) =>
      segment.entries.filter((entry) => entry.id === id).map((entry) => ({ segment, entry })),
    );
    const pending = this.pending.has(id);
    if (found.length === 0 && !pending && !this.remembered.has(id)) return undefined;
    const cutoff = this.cutoff(now);
    const needsRow = found.some(
      ({ segment, entry }) =>
        (entry.content === null || entry.checksum === UNDELIVERABLE_CHECKSUM) && segment.writtenAt >= cutoff,
    );
    const recorded = { pending, needsRow, spans: found.map(({ segment }) => segment.span) };
    if (!withEntries) return recorded;
    const entries = found.map(
      ({ segment: { span }, entry: { key, position, table, transaction, checksum, filtered } }) => ({
        span,
        table,
        key,
        position,
        transaction,
        checksum,
        ...(filtered && { filtered }),
      }),
    );
    const { checksum = null, stamp } = this.remembered.get(id) ?? {};
    return { ...recorded, entries, expiredChecksum: checksum, ...(stamp && { expiredStamp: stamp }) };
  }

  expire(segment: HistorySegment, remember: readonly string[], open: number | undefined, now: number): void {
    const [current] = this.segments;
    if (current?.id !== segment.id || current.last !== segment.last) return;
    if (current.writtenAt >= this.cutoff(now)) return;
    const latest = new Map(current.entries.map((entry) => [entry.id, rememberedOf(entry)]));
    for (const id of remember) this.remembered.set(id, latest.get(id) ?? { id, checksum: null });
    this.segments = this.segments.filter(({ id }) => id !== segment.id);
    for (const id of latest.keys()) if (!remember.includes(id)) this.unmark(id);
    const stored = this.#spans.get(segment.span);
    if (stored !== undefined) {
      const span = { ...stored.span, after: segment.last, since: justAfter(segment.latest) };
      this.#spans.set(span.id, { ...stored, span });
    }
    const newest = Math.max(...this.#spans.keys());
    for (const [id, { writtenAt }] of this.#spans) {
      const isKept = id === newest || id === open || writtenAt >= now - this.retention;
      if (!isKept && !this.segments.some(({ span }) => span <= id)) this.#spans.delete(id);
    }
  }

  removeContent(places: readonly EntryPlace[]): void {
    this.#rewrite(places, () => ({ content: null }));
  }

  replaceKeys(places: readonly (EntryPlace & { readonly key: string })[]): void {
    this.#rewrite(places, ({ key }) => ({ key }));
  }

  #rewrite<Place extends EntryPlace>(
    places: readonly Place[],
    change: (place: Place) => Partial<HistoryEntry>,
  ): void {
    this.segments = this.segments.map((segment) => ({
      ...segment,
      entries: segment.entries.map((entry) => {
        const place = places.find(
          ({ span, id, position }) => span === segment.span && id === entry.id && position === entry.position,
        );
        return place === undefined ? entry : { ...entry, ...change(place) };
      }),
    }));
  }

  /** Unless a marked event with this id still has its entry. */
  unmark(id: string): void {
    this.accepted.delete(id);
    const keys = this.discarded.get(id);
    if (keys === undefined) return;
    const isMarked = (entry: HistoryEntry): boolean => entry.id === id && keys.includes(entry.key);
    if (!this.segments.some(({ entries }) => entries.some(isMarked))) this.discarded.delete(id);
  }

  #append({ span, after, entries }: NonNullable<HistoryWrite['append']>, now: number): void {
    let before = after;
    for (const entry of entries) {
      const segment = this.#openSegment(span, before, now);
      const { commitTime } = entry.transaction;
      const extended = {
        ...segment,
        entries: [...segment.entries, entry],
        last: entry.position,
        latest: commitTime > segment.latest ? commitTime : segment.latest,
        writtenAt: now,
      };
      const others = this.segments.filter(({ id }) => id !== segment.id);
      this.segments = [...others, extended].sort((a, b) => a.id - b.id);
      before = entry.position;
    }
  }

  #openSegment(span: number, after: string, now: number): StoredSegment {
    const tail = this.segments.findLast((segment) => segment.span === span);
    const isYoung = tail !== undefined && now - tail.openedAt < this.retention * SEGMENT_AGE;
    if (isYoung && tail.entries.length < SEGMENT_ENTRIES) return tail;
    this.#lastSegment += 1;
    const latest = tail?.latest ?? '';
    return {
      id: this.#lastSegment,
      span,
      after,
      last: after,
      latest,
      openedAt: now,
      writtenAt: now,
      entries: [],
    };
  }
}

/** One microsecond later. */
function justAfter(time: string): string {
  const micros = Date.parse(time) * 1_000 + Number(time.slice(23, 26)) + 1;
  const rest = String(micros % 1_000).padStart(3, '0');
  return new Date(Math.floor(micros / 1_000)).toISOString().replace('Z', `${rest}Z`);
}

export function rememberedOf(entry: HistoryEntry): RememberedId {
  return { id: entry.id, checksum: entry.checksum, stamp: keyStampOf(entry) };
}
