import {
  advise,
  comparableKey,
  isRedelivery,
  isReusableId,
  recordedTimeOf,
  strandline,
  warning,
  type EventOrigin,
  type HistoryEntry,
  type RecordedId,
  type RemedyLike,
  type SourceIdentity,
} from '@strandline/core';
import { isLogPosition, outboxServerOf, type SessionContext } from '@strandline/delivery';
import { wasUndeliverable } from './entries.js';
import { HistoryNotes, listsOf } from './notes.js';
import type { OwnedHistory } from './owned-history.js';

/** The most ids that one write looks up. Ids that start over collide by the dozen, so a sample finds them. */
const SAMPLE = 32;

const REMEDY = advise`Move the id counter past the highest id that the table ever had (Postgres: setval; MySQL and MariaDB: alter table … auto_increment), and empty the table with DELETE from now on. Insert the events that a receiver has dropped again, and run ${strandline('verify', '--accept')}.`;

export function idsReused(remedy: RemedyLike): ReturnType<typeof warning> {
  return warning(
    /** A warning: new rows have the ids of earlier events, so a receiver may drop them. Advance the id's counter, and follow the message. */
    'HISTORY_IDS_REUSED',
    remedy,
  );
}

interface Suspect {
  /** Its number in the recorder's queue. */
  readonly number: number;
  readonly entry: HistoryEntry;
}

/**
 * Notices when a new row has the id of a recorded event, as after `TRUNCATE`. The row then has that event's idempotency
 * key too, and a receiver may silently drop it. This class logs a warning, and stores a doubt for `verify`.
 *
 * Suppose that the highest id of a table so far is 900. Row 901 is certainly new, which costs one comparison. Row 899
 * is a suspect: usually its transaction has only committed late, but the ids may have started over. A sample of the
 * suspects is therefore looked up in the history.
 *
 * The doubt is stored before the offset passes the event, and so survives a crash.
 */
export class IdReuse {
  readonly #context: SessionContext;
  readonly #owned: OwnedHistory;
  /** By table. */
  readonly #highest: Map<string, string>;
  #suspects: Suspect[] = [];
  /** Only every nth suspect is kept, so that a long burst is sampled evenly. */
  #stride = 1;
  #count = 0;
  #hasWarned = false;

  /** Null for a source without a table. */
  static of(context: SessionContext, owned: OwnedHistory): IdReuse | null {
    return listsOf(context.config) === undefined ? null : new IdReuse(context, owned);
  }

  private constructor(context: SessionContext, owned: OwnedHistory) {
    this.#context = context;
    this.#owned = owned;
    this.#highest = highestIds(context.stream.offset.identity);
  }

  /** Rows of a repair are left out: `verify` names their reused ids as a risk before it delivers them. */
  add(entry: HistoryEntry, number: number): void {
    const { id, table } = entry;
    if (!isReusableId(id)) return;
    const highest = this.#highest.get(table);
    if (highest === undefined || (id.length === highest.length ? id > highest : id.length > highest.length)) {
      this.#highest.set(table, id);
      if (highest !== undefined) return;
    }
    if (entry.filtered === true || !isLogPosition(entry.position) || this.#count++ % this.#stride !== 0)
      return;
    if (this.#suspects.push({ number, entry: { ...entry, content: null } }) < SAMPLE) return;
    this.#suspects = this.#suspects.filter((_, index) => index % 2 === 0);
    this.#stride *= 2;
  }

  /** Judges the entries before `end`, which must be in the history. */
  async check(end: number): Promise<void> {
    const due = this.#suspects.filter(({ number }) => number < end).map(({ entry }) => entry);
    if (due.length > 0) {
      const { store, fence } = this.#owned;
      const known = await store.lookUp(fence.pipeline, [...new Set(due.map(({ id }) => id))], {
        entries: true,
      });
      const reused = due.find((entry) => this.#isReused(entry, known.get(entry.id)));
      if (reused !== undefined) await this.#report(reused);
    }
    this.#suspects = this.#suspects.filter(({ number }) => number >= end);
    this.#stride = 1;
  }

  #isReused(
    entry: HistoryEntry,
    { entries = [], expiredChecksum = null }: Partial<RecordedId> = {},
  ): boolean {
    const { config, stream } = this.#context;
    const committedAt = Date.parse(recordedTimeOf(entry.transaction));
    // The id has an expired entry, which was written before the retention period began. This event committed within
    // that period, so it is another one.
    if (expiredChecksum !== null && committedAt > Date.now() - (config.history?.retention ?? 0)) return true;
    const origin = originOf(entry, stream.identity);
    return entries.some((other) => {
      if (other.filtered === true || other.position === entry.position) return false;
      const identity = this.#owned.spans.find(({ id }) => id === other.span)?.identity ?? {};
      const seenAt = Date.parse(recordedTimeOf(other.transaction));
      return !isRedelivery(originOf(other, identity), seenAt, origin, committedAt);
    });
  }

  /** The doubt returns after an operator has accepted it, for as long as ids collide. */
  async #report({ table, id, position }: HistoryEntry): Promise<void> {
    const { config, log } = this.#context;
    const notes = await HistoryNotes.read(listsOf(config), config.name);
    const isNoted = notes.isOpenDoubt('reused ids');
    const problem =
      `New rows of ${table} have the ids of earlier events, such as ${id}, as happens after TRUNCATE or when a dump is loaded. They were delivered with the ` +
      'same idempotency keys, so a receiver that deduplicates by that key or by the id may have dropped them. An inbox has applied them as new events, unless it has warned that it skipped them.';
    if (!isNoted || !this.#hasWarned) log.warn({ table, id, position, ...idsReused(REMEDY) }, problem);
    this.#hasWarned = true;
    if (isNoted) return;
    const doubt = { code: 'reused-ids', problem: `${problem} ${REMEDY.remedy}` } as const;
    await notes.setDoubt('reused ids', doubt, { isAccepted: false });
  }
}

function originOf(
  entry: Pick<HistoryEntry, 'key' | 'position' | 'transaction' | 'checksum'>,
  identity: SourceIdentity,
): EventOrigin {
  const content = wasUndeliverable(entry) ? null : `${String(entry.checksum)} ${comparableKey(entry.key)}`;
  if (!isLogPosition(entry.position)) return { content, transaction: null, server: null };
  const server = outboxServerOf(identity);
  return { content, transaction: entry.transaction.id, server: server === '' ? null : server };
}

/** The highest integer ids that the source has saved with the offset. It leaves out the prefix that ids have with `outboxes`. */
function highestIds({ highestIds: text = '[]', table: single }: SourceIdentity): Map<string, string> {
  try {
    const saved = JSON.parse(text) as [string, string][];
    return new Map(saved.map(([table, id]) => [table, table === single ? id : `${table}:${id}`]));
  } catch {
    // Without them, the first id of each table is looked up.
    return new Map();
  }
}
