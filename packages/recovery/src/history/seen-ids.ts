import type { ExpiredSegment, HistorySpan, IdListStore, SourceIdentity } from '@strandline/core';
import { z } from 'zod';
import { json, orNull } from '../ledger/kind.js';
import { PagedList } from '../ledger/ledger.js';
import { EXPIRED_IDS } from '../ledger/records.js';
import { IdRuns, integerOf, type IntegerId } from '../support/id-runs.js';

/** The field of a span's identity with the highest id of each table. It is thus saved with the entries, and costs no statement. */
const HIGHEST_FIELD = 'highestRecorded';
const pairs = z.array(z.tuple([z.string(), z.string()]));
/** `isComplete`: a table that is not listed has had no event. `isChecked`: see `noteChecked`. */
const HIGHEST = orNull(json(z.object({ isComplete: z.boolean(), isChecked: z.boolean(), tables: pairs })));
const MAX_TABLES = 200;
/** The most runs of one table that a session keeps, and that are stored of its expired ids. */
const MAX_RUNS = 20_000;
const MAX_EXPIRED_RUNS = 500;

/** The ids of one table. */
class TableIds {
  readonly runs = new IdRuns();
  /** Above it, `runs` has every id that was ever read. Infinity if the highest id of earlier sessions is unknown. */
  floor: IntegerId;

  constructor(floor: IntegerId) {
    this.floor = floor;
  }

  get highest(): IntegerId {
    const last = this.runs.bounds.at(-1) ?? -Infinity;
    return last > this.floor ? last : this.floor;
  }
}

/**
 * Tells from memory which integer ids are certainly new.
 *
 * Suppose that earlier sessions have read ids up to 900, and this one 901, 902 and 904. Then 905 is new, and so is 903, whose
 * transaction has committed late. Only 904, 902, 901 and the ids up to 900 need a look-up in the history.
 */
export class SeenIds {
  readonly #tables = new Map<string, TableIds>();
  /** The highest ids of earlier sessions. */
  readonly #saved = new Map<string, IntegerId>();
  /** Every event was recorded, by a release that keeps the highest and the expired ids. */
  #isComplete: boolean;
  #isChecked = false;

  /** @param identity the source's. Its `highestIds` are all that a release up to 0.7.0 has saved. */
  constructor(spans: readonly HistorySpan[], identity: SourceIdentity) {
    const own = spans.map((span) => HIGHEST.decode(span.identity[HIGHEST_FIELD] ?? ''));
    this.#isComplete = own.every((one) => one?.isComplete === true);
    const ofSource = [identity, ...spans.map((span) => span.identity)].flatMap(handedOver);
    for (const [table, text] of [...own.toReversed().flatMap((one) => one?.tables ?? []), ...ofSource]) {
      const id = integerOf(text) ?? -Infinity;
      if (id > (this.#saved.get(table) ?? -Infinity)) this.#saved.set(table, id);
    }
  }

  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Some events were delivered without a record. Call it before any id is added. */
  noteUnrecorded(): void {
    this.#isComplete = false;
  }

  /** The ids of the dead letters are covered. A repair writes spans without that, and leaves it to the next session. */
  noteChecked(): void {
    this.#isChecked = true;
  }

  /** Infinity if it is unknown. */
  highest(table: string): IntegerId {
    return this.#of(table).highest;
  }

  /** The highest id of earlier sessions, or Infinity. */
  floor(table: string): IntegerId {
    return this.#of(table).floor;
  }

  mayHave(table: string, id: IntegerId): boolean {
    const { floor, runs } = this.#of(table);
    return id <= floor || runs.has(id);
  }

  /** `again`: this session has read the id before. `unknown`: only the history can tell. */
  add(table: string, id: IntegerId): 'new' | 'again' | 'unknown' {
    const ids = this.#of(table);
    if (!ids.runs.add(id)) return 'again';
    const isNew = id > ids.floor;
    if (ids.runs.bounds.length > 2 * MAX_RUNS) {
      const dropped = ids.runs.bounds.splice(0, MAX_RUNS).at(-1) ?? id;
      if (dropped > ids.floor) ids.floor = dropped;
    }
    return isNew ? 'new' : 'unknown';
  }

  /** An earlier session has read this id, and may not have saved that. */
  cover(table: string, id: IntegerId): void {
    const ids = this.#of(table);
    if (ids.floor === Infinity) ids.runs.add(id);
    else if (id > ids.floor) ids.floor = id;
  }

  /** Supplies the highest id of earlier sessions, if it was unknown. */
  bound(table: string, highest: IntegerId): void {
    const ids = this.#of(table);
    if (ids.floor === Infinity) ids.floor = highest;
  }

  /** The span with the highest ids, of this session's tables first. */
  savedIn(span: HistorySpan): HistorySpan {
    const all = [...new Set([...this.#tables.keys(), ...this.#saved.keys()])].flatMap((table) => {
      const id = this.#tables.get(table)?.highest ?? this.#saved.get(table);
      return id === Infinity || id === -Infinity ? [] : [[table, String(id)] as const];
    });
    const isComplete = this.isComplete && all.length <= MAX_TABLES;
    // Without a highest id, nothing here keeps what `cover` was told.
    const isCovered = this.#isChecked && this.#tables.values().every(({ floor }) => floor !== Infinity);
    const field = HIGHEST.encode({
      isComplete,
      isChecked: isCovered,
      tables: all.slice(0, MAX_TABLES),
    });
    return { ...span, identity: { ...span.identity, [HIGHEST_FIELD]: field } };
  }

  #of(table: string): TableIds {
    let ids = this.#tables.get(table);
    if (ids === undefined) {
      ids = new TableIds(this.#saved.get(table) ?? (this.isComplete ? -Infinity : Infinity));
      this.#tables.set(table, ids);
    }
    return ids;
  }
}

/**
 * The lowest integer ids whose entries have expired. The history forgets an id when both its entry and its row are gone, which
 * is just the state after a `TRUNCATE`. A counter that starts over reaches these ids first.
 */
export class ExpiredIds {
  readonly #list: PagedList<never, ReturnType<typeof EXPIRED_IDS.item.decode>>;

  constructor(lists: IdListStore, pipeline: string) {
    this.#list = new PagedList(lists, pipeline, EXPIRED_IDS);
  }

  /** By table, the ids and a time by which all their events had committed. */
  async read(): Promise<Map<string, { readonly runs: IdRuns; readonly until: string }>> {
    return new Map(
      (await this.#list.items(1)).map(({ table, bounds, until }) => [
        table,
        { runs: new IdRuns(bounds.flatMap((bound) => integerOf(bound) ?? [])), until },
      ]),
    );
  }

  /** Whether the list of a table is full, so that it lacks higher ids. */
  async isFull(): Promise<boolean> {
    return (await this.#list.items(1)).some(({ bounds }) => bounds.length >= 2 * MAX_EXPIRED_RUNS);
  }

  /** Call it before the segment is deleted. */
  async add({ ids, latest }: ExpiredSegment, identity: SourceIdentity): Promise<void> {
    if (ids.every((id) => integerOf(id, tableOfId(id, identity)) === null)) return;
    const tables = await this.read();
    for (const text of ids) {
      const table = tableOfId(text, identity);
      const id = integerOf(text, table);
      if (id === null) continue;
      const { runs = new IdRuns(), until = latest } = tables.get(table) ?? {};
      runs.add(id);
      tables.set(table, { runs, until: until > latest ? until : latest });
    }
    await this.#list.replacePage(
      0,
      [...tables].map(([table, { runs, until }]) => ({
        table,
        bounds: runs.bounds.slice(0, 2 * MAX_EXPIRED_RUNS).map(String),
        until,
      })),
    );
  }
}

/** By table, the highest id that the source has handed over. */
function handedOver({ highestIds = '' }: SourceIdentity): readonly (readonly [string, string])[] {
  return orNull(json(pairs)).decode(highestIds) ?? [];
}

/** The tables of which an offset with this identity has seen a higher id than the spans have, each with that id. */
export function idsBeyond(
  spans: readonly HistorySpan[],
  identity: SourceIdentity,
): readonly (readonly [table: string, id: string])[] {
  const recorded = new SeenIds(spans, {});
  return handedOver(identity).filter(([table, id]) => {
    const highest = recorded.floor(table);
    return highest === Infinity || (integerOf(id) ?? -Infinity) > highest;
  });
}

/** Whether the span's last writer had looked at the ids of the dead letters, which 0.7.0 does not. */
export function hasCheckedLetters({ identity }: HistorySpan): boolean {
  return HIGHEST.decode(identity[HIGHEST_FIELD] ?? '')?.isChecked === true;
}

/** The name of an integer id's table in `ExpiredIds`. */
export function tableOfId(id: string, { table = '', outboxes }: SourceIdentity): string {
  return outboxes !== undefined && id.includes(':') ? id.slice(0, id.indexOf(':')) : table;
}
