import {
  joinCauses,
  eventFingerprint,
  isOtherRow,
  recordOf,
  restoreEvent,
  type CrashRecord,
  type DeadLetter,
  type Failure,
  type DeadLetterFence,
  type DeadLetterFilter,
  type DeadLetterLimits,
  type DeadLetterResult,
  type DeadLetterStore,
  type DeadLetterState,
  type NewDeadLetter,
  type OutboxEvent,
  type ParkedKey,
  type ResolveCheck,
  type StoredCheckpoint,
} from '@strandline/core';

/** The reasons that park a key, even one that was released. */
const PARKS: ReadonlySet<NewDeadLetter['reason']> = new Set(['failed', 'crash', 'operator']);

export interface StoredLetter {
  readonly id: number;
  event: OutboxEvent;
  readonly reason: NewDeadLetter['reason'];
  readonly parkedAt: number;
  place: number;
  state: DeadLetterState;
  /** The epoch of the owner that has handled it. */
  handledIn: number;
  failure: Failure | null;
}

export interface StoredPipeline {
  epoch: number;
  /** Counts the owners' writes. */
  writes: number;
  /** The effect of a restore since the last claim. Even if it undid no write, it may have undone inbox effects. */
  restore: 'none' | 'no write' | 'writes';
  checkpoint: StoredCheckpoint | null;
  running: boolean;
  watermark: string | null;
  /** The least id among the first dead letters of the released keys, at the last claim. */
  oldestReleased: number | null;
  crashes: CrashRecord;
  suspect: string | null;
  firstPlace: number;
  nextPlace: number;
  readonly letters: Map<string, StoredLetter>;
  /** The release time of each parked key in Unix milliseconds, or null if it waits for an operator. */
  readonly keys: Map<string, number | null>;
}

/** The release time of a key that an operator has released, which precedes every scheduled one. */
export const AT_ONCE = 0;

export const NO_CRASHES: CrashRecord = { unclean: false, inARow: 0, suspect: null };

/** The contents of an in-memory dead-letter table, and the operations on them. */
export class DeadLetterRows {
  readonly pipelines = new Map<string, StoredPipeline>();
  readonly #now: () => number;
  #lastId = 0;

  constructor(now: () => number) {
    this.#now = now;
  }

  claim(
    { pipeline, epoch }: DeadLetterFence,
    watermark: string,
  ): { keys: ParkedKey[]; crashes: CrashRecord } | 'fenced' {
    const entry = this.pipelines.get(pipeline) ?? emptyPipeline();
    this.pipelines.set(pipeline, entry);
    if (entry.epoch > epoch) return 'fenced';
    entry.restore = 'none';
    if (entry.epoch < epoch) {
      const oldestReleased = this.#oldestReleased(entry);
      const isSameLetter = oldestReleased !== null && oldestReleased === entry.oldestReleased;
      entry.crashes = crashesAfter(entry, entry.watermark === watermark || isSameLetter);
      Object.assign(entry, { epoch, running: false, watermark, oldestReleased, suspect: null });
      for (const key of entry.keys.keys()) if (waitingOf(entry, key).length === 0) entry.keys.delete(key);
    }
    const keys = [...entry.keys].flatMap(([key, at]): ParkedKey[] => {
      const waiting = waitingOf(entry, key);
      const [first] = waiting;
      if (first === undefined) return [];
      const state = this.isDue(at) ? 'released' : 'parked';
      return [{ key, state, letters: waiting.length, position: first.event.position }];
    });
    return { keys, crashes: entry.crashes };
  }

  #oldestReleased(entry: StoredPipeline): number | null {
    const ids = [...entry.keys].flatMap(([key, at]) =>
      this.isDue(at) ? (waitingOf(entry, key)[0]?.id ?? []) : [],
    );
    return ids.length === 0 ? null : Math.min(...ids);
  }

  park(
    entry: StoredPipeline,
    key: string,
    letters: readonly NewDeadLetter[],
    where: 'behind' | 'front',
    limits: DeadLetterLimits,
    retryAt: string | null,
  ): DeadLetterResult {
    const fresh = unseen(entry, letters);
    const waiting = waitingOf(entry, key).length + fresh.length;
    if (fresh.length > 0 && (waiting > limits.perKey || heldIn(entry) + fresh.length > limits.inAll))
      return 'full';
    const from = where === 'behind' ? entry.nextPlace : entry.firstPlace - fresh.length;
    if (where === 'behind') entry.nextPlace += fresh.length;
    else entry.firstPlace = from;
    fresh.forEach((letter, index) => {
      this.#insert(entry, letter, 'waiting', from + index);
    });
    const at = retryAt === null ? null : Date.parse(retryAt);
    const isFirst = where === 'front' || waiting === fresh.length;
    if (fresh.some(({ reason }) => PARKS.has(reason)) || (isFirst && fresh[0]?.reason === 'undeliverable'))
      entry.keys.set(key, at);
    else if (!entry.keys.has(key))
      entry.keys.set(key, fresh.some(({ reason }) => reason === 'behind') ? at : AT_ONCE);
    return 'stored';
  }

  skip(entry: StoredPipeline, letter: NewDeadLetter, limits: DeadLetterLimits): DeadLetterResult {
    if (unseen(entry, [letter]).length === 0) return 'stored';
    if (heldIn(entry) + 1 > limits.inAll) return 'full';
    this.#insert(entry, letter, 'skipped', entry.nextPlace);
    entry.nextPlace += 1;
    return 'stored';
  }

  #insert(entry: StoredPipeline, letter: NewDeadLetter, state: DeadLetterState, place: number): void {
    this.#lastId += 1;
    // As in a database, only the event's serialized form is kept.
    const event = restoreEvent(recordOf(letter.event));
    const { reason, failure } = letter;
    const parkedAt = this.#now();
    const stored = { id: this.#lastId, event, reason, failure, state, handledIn: NaN, place, parkedAt };
    entry.letters.set(letterFingerprint(letter.event), stored);
  }

  handled(entry: StoredPipeline, letters: readonly DeadLetter[]): DeadLetterResult {
    if (entry.restore !== 'none') return 'fenced';
    for (const { id } of letters) {
      const letter = byId(entry, id);
      if (letter === undefined || letter.state === 'handled') continue;
      letter.state = 'handled';
      letter.handledIn = entry.epoch;
    }
    return 'stored';
  }

  remove(entry: StoredPipeline, letters: readonly DeadLetter[]): DeadLetterResult {
    if (entry.restore !== 'none') return 'fenced';
    const ids = new Set(letters.map(({ id }) => id));
    for (const [fingerprint, { id }] of entry.letters)
      if (ids.has(String(id))) entry.letters.delete(fingerprint);
    return 'stored';
  }

  failed(
    entry: StoredPipeline,
    { id, event }: DeadLetter,
    failure: Failure,
    retryAt: string | null,
  ): DeadLetterResult {
    const letter = byId(entry, id);
    const isRecorded =
      letter?.failure?.lastFailedAt === failure.lastFailedAt && letter.failure.attempts === failure.attempts;
    if (letter?.state !== 'waiting' || isRecorded) return 'stored';
    letter.failure = failure;
    entry.keys.set(event.key, retryAt === null ? null : Date.parse(retryAt));
    return 'stored';
  }

  async prune(
    ...[fence, isSettled, limit, recordDiscarded]: Parameters<DeadLetterStore['prune']>
  ): Promise<number> {
    const deleted = [...(this.pipelines.get(fence.pipeline)?.letters ?? [])]
      .filter(
        ([, { state, event }]) => (state === 'handled' || state === 'discarded') && isSettled(event.position),
      )
      .slice(0, limit);
    const discarded = deleted.flatMap(([, letter]) =>
      letter.state === 'discarded' ? [toLetter(letter)] : [],
    );
    const events = discarded.map(({ event }) => event);
    if (discarded.length > 0 && (await recordDiscarded?.(events, discarded)) === 'fenced') return 0;
    const pruned = this.write(fence, (entry) => {
      for (const [fingerprint] of deleted) entry.letters.delete(fingerprint);
      return deleted.length;
    });
    return pruned === 'fenced' ? 0 : pruned;
  }

  retry(pipeline: string, filter: DeadLetterFilter): string[] {
    const entry = this.pipelines.get(pipeline);
    if (entry === undefined) return [];
    const matching = this.matching(pipeline, filter).filter(isHeld).sort(byPlace);
    for (const letter of matching) {
      if (letter.state === 'skipped') {
        letter.state = 'waiting';
        letter.place = entry.nextPlace;
        entry.nextPlace += 1;
      }
      entry.keys.set(letter.event.key, AT_ONCE);
    }
    return [...new Set(matching.map(({ event }) => event.key))];
  }

  resolve(
    pipeline: string,
    ids: readonly string[],
    action: 'retry' | 'discard',
  ): { letters: number; released: string[] } {
    const entry = this.pipelines.get(pipeline);
    if (entry === undefined) return { letters: 0, released: [] };
    const chosen = this.matching(pipeline, {})
      .filter((one) => isHeld(one) && ids.includes(String(one.id)))
      .sort(byPlace);
    for (const letter of chosen.filter(({ state }) => action === 'retry' && state === 'skipped')) {
      letter.state = 'waiting';
      letter.place = entry.nextPlace;
      entry.nextPlace += 1;
    }
    const released = chosen
      .filter((one) => waitingOf(entry, one.event.key)[0] === one)
      .map(({ event }) => event.key);
    for (const key of released) entry.keys.set(key, AT_ONCE);
    if (action === 'discard') for (const letter of chosen) letter.state = 'discarded';
    return { letters: chosen.length, released };
  }

  presentStateOf(pipeline: string, ids: readonly string[]): Parameters<ResolveCheck>[0] {
    const wanted = new Set(ids);
    const found = this.matching(pipeline, {}).filter((one) => isHeld(one) && wanted.has(String(one.id)));
    const keys = new Set(found.filter(({ state }) => state === 'waiting').map(({ event }) => event.key));
    return {
      letters: found.map(({ id, state }) => ({ id: String(id), state })),
      released: [...keys].filter((key) => this.isDue(this.pipelines.get(pipeline)?.keys.get(key) ?? null)),
    };
  }

  erase(pipeline: string, ids: readonly string[]): 'erased' | 'released' {
    const entry = this.pipelines.get(pipeline);
    const chosen = [...(entry?.letters ?? [])].filter(([, { id }]) => ids.includes(String(id)));
    if (
      chosen.some(
        ([, { state, event }]) => state === 'waiting' && this.isDue(entry?.keys.get(event.key) ?? null),
      )
    )
      return 'released';
    this.resolve(pipeline, ids, 'discard');
    for (const [fingerprint] of chosen) entry?.letters.delete(fingerprint);
    return 'erased';
  }

  matching(pipeline: string, { key, type, error, olderThan, state }: DeadLetterFilter): StoredLetter[] {
    const letters = this.pipelines.get(pipeline)?.letters.values() ?? [];
    return [...letters].filter((letter) => {
      const { event, failure, parkedAt } = letter;
      const texts =
        failure === null ? [] : [failure.error.name, failure.error.code ?? '', joinCauses(failure.error)];
      return (
        (key === undefined || event.key === key) &&
        (type === undefined || event.type === type) &&
        (error === undefined || texts.some((text) => text.includes(error))) &&
        (olderThan === undefined || parkedAt <= this.#now() - olderThan) &&
        (state === undefined || letter.state === state)
      );
    });
  }

  write<T>({ pipeline, epoch }: DeadLetterFence, work: (entry: StoredPipeline) => T): T | 'fenced' {
    const entry = this.pipelines.get(pipeline);
    if (entry === undefined) throw new Error(`the dead letters of ${pipeline} have not been claimed`);
    if (entry.epoch > epoch || entry.restore === 'writes') return 'fenced';
    entry.writes += 1;
    return work(entry);
  }

  reposition(pipeline: string, id: string, position: string): void {
    const entry = this.pipelines.get(pipeline);
    const letter = byId(entry, id);
    if (entry === undefined || letter === undefined) return;
    letter.event = restoreEvent({ ...recordOf(letter.event), position });
    dropFingerprint(entry, letter);
  }

  backUp(into: DeadLetterRows = this): () => void {
    const copies = [...this.pipelines].map(([name, entry]): [string, StoredPipeline] => {
      const letters = new Map(
        [...entry.letters].map(([fingerprint, letter]) => [fingerprint, { ...letter }]),
      );
      return [name, { ...entry, letters, keys: new Map(entry.keys) }];
    });
    const lastId = this.#lastId;
    return () => {
      for (const [name, entry] of copies) {
        const present = into.pipelines.get(name);
        const isSame =
          present?.writes === entry.writes && present.epoch === entry.epoch && present.restore !== 'writes';
        entry.restore = isSame ? 'no write' : 'writes';
      }
      into.pipelines.clear();
      for (const [name, entry] of copies) into.pipelines.set(name, entry);
      into.#lastId = lastId;
    };
  }

  isDue(at: number | null): boolean {
    return at !== null && at <= this.#now();
  }
}

function emptyPipeline(): StoredPipeline {
  return {
    epoch: 0,
    running: false,
    watermark: null,
    suspect: null,
    firstPlace: 1,
    nextPlace: 1,
    crashes: NO_CRASHES,
    oldestReleased: null,
    writes: 0,
    restore: 'none',
    checkpoint: null,
    letters: new Map(),
    keys: new Map(),
  };
}

function crashesAfter({ running, suspect, crashes }: StoredPipeline, isStalled: boolean): CrashRecord {
  if (!running) return isStalled ? crashes : NO_CRASHES;
  const continues = suspect === null ? isStalled : suspect === crashes.suspect;
  return { unclean: true, inARow: continues ? crashes.inARow + 1 : 1, suspect };
}

function unseen(entry: StoredPipeline, letters: readonly NewDeadLetter[]): NewDeadLetter[] {
  for (const letter of letters) {
    const fingerprint = letterFingerprint(letter.event);
    const known = entry.letters.get(fingerprint);
    if (known?.state === 'handled' && known.handledIn < entry.epoch) entry.letters.delete(fingerprint);
    else if (known !== undefined && isOtherRow(known, letter)) dropFingerprint(entry, known);
  }
  const fresh = new Map(letters.toReversed().map((letter) => [letterFingerprint(letter.event), letter]));
  return letters.filter(
    (letter) =>
      fresh.get(letterFingerprint(letter.event)) === letter &&
      !entry.letters.has(letterFingerprint(letter.event)),
  );
}

/** No event counts as a repetition of it afterwards. The map is rebuilt, because it is in the order of the ids. */
function dropFingerprint({ letters }: StoredPipeline, letter: StoredLetter): void {
  const rows = [...letters];
  letters.clear();
  for (const [fingerprint, one] of rows)
    letters.set(one === letter ? `repositioned ${String(one.id)}` : fingerprint, one);
}

function letterFingerprint(event: OutboxEvent): string {
  return JSON.stringify([event.key, ...eventFingerprint(event)]);
}

export function waitingOf(entry: StoredPipeline, key: string): StoredLetter[] {
  return [...entry.letters.values()]
    .filter(({ state, event }) => state === 'waiting' && event.key === key)
    .sort(byPlace);
}

function byPlace(a: StoredLetter, b: StoredLetter): number {
  return a.place - b.place;
}

export function byId(entry: StoredPipeline | undefined, id: string): StoredLetter | undefined {
  return [...(entry?.letters.values() ?? [])].find((letter) => String(letter.id) === id);
}

export function isHeld({ state }: StoredLetter): boolean {
  return state === 'waiting' || state === 'skipped';
}

function heldIn(entry: StoredPipeline): number {
  return [...entry.letters.values()].filter(isHeld).length;
}

export function toLetter(letter: StoredLetter): DeadLetter {
  const { id, place, event, reason, state, failure, parkedAt } = letter;
  return { id: String(id), place, event, reason, state, failure, parkedAt: new Date(parkedAt).toISOString() };
}
