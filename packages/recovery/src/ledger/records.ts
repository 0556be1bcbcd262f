import type { HistoryEntry, SourceIdentity, Transaction, Witness } from '@strandline/core';
import { LINE_NOTE, SET_UP_NOTE } from '@strandline/delivery';
import { z } from 'zod';
import { COUNT, json, kind, orNull, TEXT, TIME, type Frozen, type NoteOf } from './kind.js';

/*
 * Every kind of record in a pipeline's id lists. A record has a note, pages of items, or both. A name that ends with a colon is
 * followed by an id. Each comment ends with the writer, and the release that began to write the record. Times are ISO 8601.
 *
 * Releases share these records during a rolling upgrade. So a new field must be optional, and a page size must not change if
 * positions are mapped to pages by it. Unknown fields and unknown records are left alone.
 *
 * `delivery` keeps one more note there, `refused:`. See its `identity/stored-refusal.ts`.
 */

const [text, texts, number] = [z.string(), z.array(z.string()), z.number()];
const identity = z.custom<SourceIdentity>((value) => typeof value === 'object' && value !== null);
const offset = z.object({ identity, watermark: text });
/** A set of names to which a later release may add. */
const oneOf = <Name extends string>(): z.ZodType<Name> =>
  z.custom<Name>((value) => typeof value === 'string');

// Facts that outlast the history's spans. `HistoryNotes` reads and writes them.

/** The position at which the pipeline first started, if it had a history then. The owner, 0.3.0. */
export const ORIGIN = kind('origin', { note: TEXT });
/** When the pipeline was first seen to have read another generation of the log. The owner, 0.3.0. */
export const MOVED = kind('moved', { note: TEXT });
/** When the row of an expired entry was first found deleted, so that no trace of its event is left, or a row replaced. The owner, 0.3.0. */
export const DELETED = kind('deleted', { note: TEXT });
/** Entries from before this time have the keys of another mapping. The owner, 0.3.0. */
export const KEYS_CHANGED = kind('keys changed', { note: TIME });
/** By table, the mapping of type and payload. The owner, 0.3.0. */
export const CONTENTS = kind('contents', { note: json(z.record(text, text)) });
/** Entries from before this time have the checksums of other `CONTENTS`. The owner, 0.3.0. */
export const CONTENTS_CHANGED = kind('contents changed', { note: TIME });
/** Later entries have checksums that cover the type. That of an earlier one may be of 0.2.0, which did not. The owner, 0.8.0. */
export const TYPES_SINCE = kind('types since', { note: TIME });
/** The latest servers whose logs the pipeline has read, oldest first. The owner, 0.4.0. */
export const SERVERS = kind('servers', { note: json(z.array(identity)) });
/** Where the history ended when an owner came to this server from another one. The owner, 0.5.0. */
export const SERVER_SINCE = kind('server since', { note: json(offset.nullable()) });
/** Up to this position, the table has shown that the log is wrong. A repair, 0.4.0. */
export const REFUTED = kind('refuted', { note: json(offset.nullable()) });
/**
 * A mark that let a comparison read only the newest rows. Only its presence matters: its text is never read, nor is the
 * note `table mark violated`. Only 0.4.0 wrote it.
 */
export const TABLE_MARK = kind('table mark');

/** A reason why it is unknown whether every event was delivered. */
export interface Doubt {
  readonly code:
    | 'deleted-rows'
    | 'changed-ids'
    | 'reused-ids'
    | 'unrecorded'
    | 'lost-commits'
    | 'lost-store'
    | 'hidden-tables'
    | 'unchecked-log'
    | 'other-environment'
    | 'missing-ids';
  readonly problem: string;
}

const gap = z.object({
  /** When the gap was first noted. */
  at: text,
  /**
   * - `open`: the offset was moved past it.
   * - `unrecorded`: a process without a history has delivered it.
   * - `compared`: the table was compared with the history, and a plan has the rows that were missing. They may not be delivered yet.
   */
  state: z.enum(['open', 'unrecorded', 'repaired']),
  /** The plan of that repair; null if no row was missing. */
  plan: text.nullable(),
  /**
   * If the note was written before the span after the gap began: the position of the offset then. The note does not
   * apply if the span begins elsewhere.
   */
  endsAt: text.optional(),
  /** The end of a new server's log at the repair. That log may omit commits, so the plan's rows can have committed up to here. */
  reaches: text.optional(),
  /** No row of the plan has reused a recorded id, so one that differs at delivery was updated. Since 0.8.0. */
  hasNoReuse: z.literal(true).optional(),
  /** The rows were compared with their records after the gap, so none has taken a recorded id in it unnoticed. Since 0.8.0. */
  hasCheckedRows: z.boolean().optional(),
  /** A row of the plan differs from all records of its id, or no row has shown that the ids went on. Since 0.8.0. */
  suspectsReuse: z.literal(true).optional(),
  /** The plan may have rows that are older than recorded events of their keys. Since 0.8.0. */
  isLate: z.boolean().optional(),
  doubts: z.array(z.object({ code: oneOf<Doubt['code']>(), problem: text })),
  /** An operator has accepted that the gap may have lost events. */
  isAccepted: z.boolean(),
});
/**
 * By `gapName`, the gap before a span. It outlasts the span, so that `verify` still reports the possible loss after the history
 * has expired. The owner, a repair and `verify --accept`, 0.3.0. A gap of 0.2.0 has no note.
 */
export const GAP = kind<GapNote>('gap:', {
  // `compared` is stored as `repaired`.
  note: {
    encode: (note) => JSON.stringify({ ...note, state: note.state === 'compared' ? 'repaired' : note.state }),
    decode(text) {
      const note = json(gap).decode(text);
      return { ...note, state: note.state === 'repaired' ? 'compared' : note.state };
    },
  },
});
export type GapNote = Omit<Frozen<z.infer<typeof gap>>, 'state'> & {
  readonly state: 'open' | 'unrecorded' | 'compared';
};

/** The name of a doubt that concerns no gap. It is stored as a `GAP` without missing rows. */
export type LoneDoubt = 'reused ids' | 'lost store' | 'dropped outbox' | `lost commits of epoch ${string}`;
export const isLoneDoubt = (name: string): boolean =>
  /^(?:reused ids$|lost store$|dropped outbox$|lost commits of epoch )/.test(name);

/** By a hash of its name, the `order` of a doubt about the log, or else its text. See `coverage/log-doubts.ts`. `verify --accept` and the owner, 0.8.0. */
export const ACCEPTED = kind('accepted:', { note: TEXT });

const expiredKeys = z.object({
  /** The name of the `EXPIRED_DIGESTS`, and their last page; 0 if there is none. */
  list: text.startsWith('expired key digests:'),
  page: number,
  /** `KEYS_CHANGED` of the mapping that gave the keys, or empty. */
  keysChangedAt: text,
  /**
   * By span id, the span's `after`. While a segment is about to be deleted, its span also has the `after` that it will
   * have next. Null until the list is seeded.
   */
  starts: z.record(text, texts).nullable(),
});
/** By the writer's epoch, the state of the list in `history/expired-keys.ts`. Expiry, 0.4.0. */
export const EXPIRED_KEYS = kind('expired keys:', { note: json(expiredKeys.nullable()) });
/** By the epoch that began it, linked pages with digests of the keys that have had events expire. Expiry, 0.4.0. */
export const EXPIRED_DIGESTS = kind('expired key digests:', { item: TEXT });
export type ExpiredKeysNote = NonNullable<NoteOf<typeof EXPIRED_KEYS>>;

// Reused ids. See `reuse/reuse-check.ts`.

const reuse = z.object({
  /** The event at which the pipeline has stopped, and its commit time in Unix milliseconds. */
  table: text,
  id: text,
  committedAt: number,
  /** The table's highest id before it; null if unknown. */
  upTo: text.nullable(),
  /** What it shares with the earlier event. */
  likeness: z.enum(['content', 'key', 'none']),
  /** What the operator has called it, and when. */
  answer: z.object({ is: z.enum(['new', 'moved']), at: number }).optional(),
});
/** By the `reuse` of its event, a stop. The owner, and then `verify --accept-reused` or `--accept-moved`, 0.8.0. */
export const REUSE = kind('reuse:', { note: json(reuse) });
export type Reuse = NoteOf<typeof REUSE>;

const insert = z.object({
  transaction: z.custom<Transaction>((value) => typeof value === 'object' && value !== null),
  stamp: z.object({ keyChecksum: number, committedAt: number }).optional(),
  checksum: number.nullable(),
  /** Only of an undeliverable event, which has no checksum. */
  content: z.object({ type: text.nullable() }).optional(),
  /** A checksum of the server from whose log it was read; null if unknown. */
  server: number.nullable(),
  /** Its row cannot be in the table: it was deleted, or a failover has lost its commit. */
  isGone: z.literal(true).optional(),
  /** It has only moved the row of the insert before it. */
  isMoved: z.literal(true).optional(),
  /** As in `OutboxEvent`, and the `REUSE` whose answer has covered it. */
  reuse: text.optional(),
  by: text.optional(),
});
/** By a digest of table and id, one page with one item: the inserts that have had a reused id, or one that only a dead letter showed. It has no note. The owner, 0.8.0. */
export const INSERTS = kind('inserts:', { item: json(z.array(insert)) });
export type Insert = Frozen<z.infer<typeof insert>>;
/** For each table with `INSERTS`, an id above which there are none. The owner, 0.8.0. */
export const REUSED_UP_TO = kind('reused up to', { note: json(z.array(z.tuple([text, text]))) });
/** One page, and no note. See `ExpiredIds`. Expiry, 0.8.0. */
export const EXPIRED_IDS = kind('expired ids', {
  item: json(z.object({ table: text, bounds: texts, until: text })),
});

// Comparisons and repairs.

const baseline = z.object({
  /**
   * - `all`: the rows that predate the history.
   * - `filtered-out`: those that a start snapshot leaves out.
   * - `accepted`: those whose ids have changed their type, as an operator has confirmed. Since 0.3.0.
   */
  scope: oneOf<'all' | 'filtered-out' | 'accepted'>(),
  /** When the scan began. Null until it is complete. */
  takenAt: text.nullable(),
  /** The log could not be read during the scan, so some listed rows may still have been waiting in it. Since 0.3.0. */
  mayHaveUnread: z.literal(true).optional(),
  /** The ids of the first rows, with their checksums. If the ids ever start over, new rows take these first. Since 0.3.0. */
  sample: z.record(text, number).optional(),
  /** The checksums of their keys. Since 0.6.0. */
  sampleKeys: z.record(text, number).optional(),
});
/** By a random id, the ids of rows that `verify` does not judge. The owner's scan, 0.2.0, and an operator's acceptance. */
export const BASELINE = kind('baseline:', { note: json(baseline), item: TEXT });

/** By plan, the ids that a repair delivers. The note is their number, and empty until all are stored. A repair, 0.2.0. */
export const REPAIR = kind('repair:', { note: COUNT, item: TEXT, page: { size: 100 } });
/** The `plannedRowChecksum` of the same rows, page for page. A repair, 0.4.0. Older plans have none. */
export const REPAIR_MARKS = kind('marks of repair:', { item: TEXT, page: REPAIR.page });

const lastRepair = z.object({
  /** Counts the automatic repairs of all processes, from 1. */
  number,
  at: text,
  /** The code of the error that triggered the repair, the number of its rows, and the watermark at which the gap began. */
  code: text,
  rows: number,
  after: text,
});
/** The latest automatic repair, for the status. `onGap`, 0.3.0. */
export const LAST_REPAIR = kind('repairs', { note: orNull(json(lastRepair)) });
export type RepairRecord = NonNullable<NoteOf<typeof LAST_REPAIR>>;

const rowCounts = z.object({
  entries: number,
  /** The recorded rows that the table still has, and how many of those precede every gap. */
  kept: number,
  keptBeforeGaps: number,
  /** The recorded rows that are gone for any reason but erasure, and the rows whose absence pruning does not explain. */
  gone: number,
  deleted: number,
  /** The first kept row. Since 0.8.0. */
  oldest: text.optional(),
  /** The first kept row whose id can be reused, and whether any such row has the whole fingerprint of its record. Since 0.8.0. */
  firstKept: text.optional(),
  hasIdentical: z.boolean().optional(),
  /** A row that fits a record from before its id was reused. Since 0.8.0. */
  outdated: text.optional(),
});
const check = z.object({ subject: text, at: number, counts: rowCounts });
/**
 * The counts of an unfinished `RowCheck` for the first entries of the history, saved `at` a time in Unix milliseconds.
 * The counts hold only for the offset and the parts of the history that `subject` names. A repair, 0.4.0.
 */
export const CHECK = kind('check', { note: orNull(json(check)) });
export type RowCounts = z.infer<typeof rowCounts>;

const integer = text.regex(/^-?\d+$/);
const horizon = z.object({
  /**
   * The Postgres transaction id from which rows count as recent. A checked row that was written by it or a later one
   * looks recent too.
   */
  transaction: integer,
  /** The `RowTally` of the checked rows. */
  rows: number,
  sum: integer,
  /**
   * The history has the events of the checked rows up to `watermark`, in the spans up to `span`. `logEnd` is where the
   * log ended after the rows had been read.
   */
  watermark: text,
  span: number,
  logEnd: offset,
  /** A hash of the baseline and the mapping. */
  subject: text,
  /** Whether any of the rows is in the history, and whether the baseline has an id that no row has. */
  hasEvents: z.boolean(),
  lacksOlderRows: z.boolean(),
  /** The entry before the `RecentEntries`; null if there is none. */
  newest: z.object({ span: number, after: text }).nullable(),
});
const horizonState = z.object({
  horizon: horizon.nullable(),
  /** Why the last check has stored no horizon. */
  problem: text.optional(),
  /** The error that has ended the last check. Since 0.8.0. */
  failure: z.object({ problem: text, remedy: text }).optional(),
  /** The rows that a check has found undelivered, some of their ids, and the `subject` at that time. Since 0.8.0. */
  undelivered: z.object({ rows: number, ids: texts, subject: text }).optional(),
  /**
   * Unix milliseconds: when the last check ended, and the earliest times for the next check of the recent rows and of
   * all rows.
   */
  at: number,
  restsUntil: z.object({ recent: number, all: number }),
});
/** The rows that a comparison after a failover need not read, as `verify/horizon.ts` explains. The owner, 0.7.0. */
export const HORIZON = kind('horizon', { note: orNull(json(horizonState)) });
export type HorizonState = NonNullable<NoteOf<typeof HORIZON>>;
export type Undelivered = NonNullable<HorizonState['undelivered']>;
export type Horizon = NonNullable<HorizonState['horizon']>;

/**
 * One page with each table, its counter's name or '', and its boundary. See `history/boundaries.ts`. It has no note, so that it
 * costs no reader of the notes. `setup` and the owner, 0.8.0.
 */
export const BOUNDARIES = kind('boundaries', { item: json(z.tuple([text, text, integer])) });

// A first start.

const seed = z.object({ identity: z.record(text, text), watermark: text });

/**
 * The stop at rows without a known order, in the start snapshot or since the set-up, and the operator's answer. The first session that
 * begins after those rows removes it. See `first-start/accepted-order.ts`. A start and `setup`, 0.8.0.
 */
export const UNKNOWN_ORDER = kind('unknown order', {
  note: json(z.object({ order: text, rows: number, start: seed.optional(), isAccepted: z.boolean() })),
});

const line = z.object({
  /** As the config names them. */
  tables: texts,
  /** The offset that a first start has planned, in case the offset store loses it before there is a checkpoint. */
  offset: seed.optional(),
  /** Since 0.7.0. */
  found: z.optional(
    z.object({
      /** The server's clock, in Unix milliseconds, and a part of each `TableStamp`. */
      at: number,
      stamps: z.array(
        z.object({ table: text, idPrefix: text, idField: text, identity: text, storage: text }),
      ),
      /** An operator has called the environment new. */
      isNew: z.boolean(),
    }),
  ),
});
const setUp = line.extend({
  /** The tables had no rows, so the first start delivers all that it finds. */
  wasEmpty: z.boolean(),
  /** An operator has reset the pipeline, or has called the environment new. */
  wasReset: z.boolean(),
});
/**
 * The findings of a set-up for a pipeline that has not run yet. The first session removes it. `setup` and `init`,
 * 0.6.0.
 */
export const SET_UP = kind(SET_UP_NOTE, { note: json(setUp) });

/** The checksums of a row's content and key, and its date. `checksum` is null if the row was already gone. */
const sampledRow = z.object({
  id: text,
  checksum: number.nullable(),
  key: number.nullable(),
  date: number.nullable(),
});
export type SampledRow = z.infer<typeof sampledRow>;
const lineAfterRows = line.extend({
  existing: z.optional(
    z.object({
      /** The id of the `BASELINE` whose pages list the existing rows. That record has no note until the first start. */
      list: text,
      rows: number,
      /** Some of the rows, and a hash of the mapping by which they were read. */
      sample: z.array(sampledRow),
      mapping: text,
    }),
  ),
});
/** The starting line in an outbox that had rows. The first session removes it. `setup`, 0.7.0. */
export const LINE = kind(LINE_NOTE, { note: json(lineAfterRows) });
export type StartingLine = NoteOf<typeof LINE>;
/** By `BASELINE`, an empty note that precedes the pages of a line, so that they can be found after a crash. `setup`, 0.7.0. */
export const LINE_DRAFT = kind('line draft:', { note: TEXT });
/**
 * By a hash of its name, a pipeline whose starting line holds back pruning. These records are stored under a shared
 * name, not under that pipeline's. `setup` and `init`, 0.7.0.
 */
export const AWAITED = kind('awaited:', {
  note: json(z.object({ pipeline: text, mapping: text.nullable() })),
});

// A start from the history of another pipeline.

const beforeOrigin = z.object({
  /** The other pipeline, and when it was found not to have run, in Unix milliseconds. */
  pipeline: text,
  at: number,
  /** As in `SET_UP`. */
  wasEmpty: z.boolean(),
  wasReset: z.boolean(),
  /** An operator has asked for all rows. */
  isSnapshot: z.boolean(),
});
/** The pipeline is to get every row of the outbox. The first session removes it. `setup` or the first start, 0.8.0. */
export const BEFORE_ORIGIN = kind('before origin', { note: json(beforeOrigin) });
export type BeforeOrigin = NoteOf<typeof BEFORE_ORIGIN>;

const start = z.object({
  /** The other pipeline, and the plan that the repair positions name. */
  pipeline: text,
  plan: text,
  events: number,
  /** Sentences that say which events of the range it lacks. */
  omissions: texts,
  /** The offset has left the entries, which are then deleted. */
  isOver: z.boolean(),
  caughtUpAt: text.nullable(),
});
/** The start and its progress. The first start, and then the owner, 0.3.0. */
export const START = kind('start from', { note: json(start) });
export type StartNote = NoteOf<typeof START>;
/** By plan, the copied entries. The empty note lets the next attempt find an unfinished copy. The first start, 0.3.0. */
export const START_ENTRIES = kind('start:', {
  note: TEXT,
  item: json<HistoryEntry>(z.object({ id: text, key: text })),
  page: { size: 500, isNumberedByItem: true, length: 4 * 1_024 * 1_024 },
});

// Replays and rebuilds.

const keyPlan = z.object({
  /** The request in a canonical form. */
  asked: text,
  /** Each key is replayed after this position. */
  start: z.object({ after: text, identity }),
  /** False if events of the pipeline may precede the start, although the request is for all of them. */
  isOrigin: z.boolean(),
  /** Sentences that say why the list may lack keys. */
  omissions: texts,
  /** The server of the SQL store. */
  server: text.optional(),
  /**
   * `next` is the number of listed keys that have been begun. `pending` has those that are not finished, and `failed`
   * the pending keys whose handler has failed.
   */
  next: number,
  pending: texts,
  failed: texts,
  /** The pages of `KEY_FINDINGS`, and the pages and the digest of the keys. */
  reportPages: number,
  pages: number,
  digest: text,
});
/** By replay, the keys of a replay of several, and its progress. That replay, 0.3.0. */
export const KEY_PLAN = kind('keys:', { note: json(keyPlan), item: TEXT });

/** `isLeftOut`: the key was not cleared, and got no event. Since 0.8.0. */
const incomplete = z.object({ key: text, reason: text, isLeftOut: z.literal(true).optional() });
const unsettled = z.object({ key: text, isUnsettled: z.boolean() });
/** By replay, the keys that it found incomplete, and since 0.4.0 those that it left unsettled. That replay, 0.3.0. */
export const KEY_FINDINGS = kind('incomplete:', { item: json(z.union([incomplete, unsettled])) });

const backlog = z.object({
  createdAt: text,
  offset: offset.nullable(),
  since: text.nullable(),
  pages: number,
});
/**
 * By a hash of a bookmark's name, its `Backlog`, whose keys are in the pages. `createdAt` identifies the bookmark,
 * because the note can outlast it, and another bookmark can take its name. `bookmark create`, 0.4.0.
 */
export const BACKLOG = kind('backlog:', {
  note: json(backlog.nullable()),
  item: TEXT,
  page: { size: 10_000 },
});

/**
 * By a random id, the events that were handled late, each with the time. The note is a time before which all of them lie. Times are
 * Unix milliseconds. See `history/late-keys.ts`. The owner, a replay and a rebuild, 0.8.0.
 */
export const LATE = kind('late:', { note: json(number), item: json(z.tuple([number, text])) });
/** From when the `LATE` lists are complete, as long as the history's last owner has one of these epochs. The owner, 0.8.0. */
export const LATE_SINCE = kind('late since', {
  note: orNull(json(z.object({ since: number, epochs: z.array(number) }))),
});

const rebuilt = z.object({
  pages: number,
  /** Higher than that of the lists that existed before. */
  order: number,
  /** None of the events lies after this position. */
  until: text,
  /**
   * None of the events was committed after this time. `until` is not enough, because a dead letter that gets its key
   * moves to a later position, and keeps its time.
   */
  committedBy: text,
  /** The run of the rebuild, if it has left keys. */
  run: text.optional(),
});
/** By a random id, the key and the mark of each event that a rebuild has delivered for the live pipeline. A rebuild, 0.4.0. */
export const REBUILT = kind('rebuilt:', {
  note: json(rebuilt),
  item: json(z.tuple([text, text])),
  page: { size: 5_000, lengthOf: ([key]) => key.length, length: 256 * 1_024 + 1 },
});

const witness = z.object({
  inbox: text,
  home: text,
  digest: text,
  at: number,
  since: number,
  kind: oneOf<Witness['kind']>(),
});
/** Under `applied` and `lost`, the witnesses that `ReplayWitnesses` describes. A replay or rebuild, 0.8.0. */
export const WITNESSES = kind('witnesses:', { note: json(z.array(witness)) });

// Erasure.

const erasures = z.object({
  /** The pipeline by whose config the events were erased, its server then, and its `KeyMapping`. */
  pipeline: text,
  server: identity,
  keys: text.nullable(),
  contents: text.nullable(),
  /** No erased event has a later commit time. */
  until: text,
});
/** By a hash of all but `until`, a set of marks that `history/erasures.ts` describes. These are not among any pipeline's lists. `erase`, 0.7.0. */
export const ERASURES = kind('erasures:', { note: json(erasures) });
export type ErasuresNote = NoteOf<typeof ERASURES>;

const erasedKey = z.object({
  /**
   * Every event that the key had up to this offset is given up, even one of which no trace was left. Null if the key
   * has only shared some events with an erased key of another pipeline.
   */
  through: offset.nullable(),
  /** When the events up to `through` were listed, in Unix milliseconds. */
  at: number,
  /** A rebuild has cleared the key since its events were last erased. */
  isRebuilt: z.boolean(),
  /** The `rebuilds` of `ERASED_KEYS` when this was written. If there are more by now, the key is rebuilt too. */
  rebuilds: number,
  /** What the next erasure of the key has to confirm: the ids of its events, and their `RowErasure.copies`. */
  ids: texts,
  copies: texts,
  lacksRows: z.boolean(),
  /** The other keys that pipelines gave these events, until they are rebuilt. The histories have only their digests. */
  toRebuild: z.array(z.object({ pipeline: text, key: text })),
  /** The pipelines with another mapping that gave these events the same key. */
  sameIn: texts,
  /** The pipelines that may have given some events keys that nothing shows any more, until an erasure has named them. */
  unknownIn: texts,
});
/**
 * Exists if the pipeline has any `ERASED_KEY`. It counts the rebuilds of all keys since then. `mayBeStale` is false only
 * if every key that has lost events has been rebuilt. `erase` and a rebuild, 0.8.0.
 */
export const ERASED_KEYS = kind('erased keys', {
  note: json(z.object({ rebuilds: number, mayBeStale: z.boolean() })),
});
/** By a digest of the key, one page with one item. It has no note, so that it costs no reader of the notes. `erase` and a rebuild, 0.8.0. */
export const ERASED_KEY = kind('erased key:', { item: json(erasedKey) });
export type ErasedKey = Frozen<z.infer<typeof erasedKey>>;
