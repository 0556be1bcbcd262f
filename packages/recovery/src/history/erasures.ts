import { hash } from 'node:crypto';
import {
  parseIdentity,
  recordedTimeOf,
  serverOf,
  type ErasureMark,
  type KeyMapping,
  type OutboxEvent,
  type SourceIdentity,
} from '@strandline/core';
import {
  isSameLog,
  parkable,
  type CompleteHistory,
  type Erased,
  type PipelineConfig,
  type MappingChanges,
} from '@strandline/delivery';
import { PagedList } from '../ledger/ledger.js';
import { ERASURES, type ErasuresNote } from '../ledger/records.js';
import { readIfPresent } from '../ledger/starting-line.js';
import { entryOf } from './entries.js';
import {
  addMarks,
  erasedRecords,
  fitsEvent,
  fitsRecord,
  hasCommitTime,
  erasureMarkOfRecord,
  markRowsGone,
  marksById,
  traitsOfRecord,
} from './erasure-marks.js';
import { HistoryNotes, listsOf } from './notes.js';
import { recordsOfId } from './entries.js';

/*
 * `erase` gives each pipeline its own marks for the erased events that it has recorded, with that pipeline's keys and
 * checksums. That is not enough. Suppose that event 7 is erased, and a pipeline that is created or reset afterwards
 * starts at an old position of the binlog. The binlog still has event 7, and that pipeline has no mark for it.
 *
 * So `erase` also stores shared marks, which belong to no pipeline. They name an event by its table and id, and apply
 * to every pipeline that has read the same server.
 *
 * A directory lists the sets of shared marks. While it is empty, nothing was ever erased, and no event costs a query.
 */

/** No pipeline can have this name. */
const DIRECTORY = '/erased';
/** Milliseconds that are added to a set's `until`. Two erasures can write it at once, and either may win. */
const OVERLAP = 60_000;
/** Used as the time of a change of mapping. Every mark is older, so its key or checksum is not compared. */
const ALWAYS = '9999-01-01T00:00:00Z';

type Config = Pick<PipelineConfig, 'name' | 'source' | 'deadLetters' | 'history'>;

interface SharedMarks {
  readonly name: string;
  readonly changes: MappingChanges;
}

interface Known {
  readonly store: CompleteHistory;
  readonly until: string;
  readonly changes: MappingChanges;
  readonly shared: readonly SharedMarks[];
}

interface Fit {
  readonly mark: ErasureMark;
  readonly by: 'event' | 'row';
}

/** Finds the erased events among those that a pipeline reads from the log or the table. It reads the directory once, at the first use. */
export class Erasures {
  readonly #config: Config;
  readonly #identity: SourceIdentity;
  #known: Known | null | undefined;

  /** @param identity of the log that the pipeline reads */
  constructor(config: Config, identity: SourceIdentity) {
    this.#config = config;
    this.#identity = identity;
  }

  readonly without = async (events: readonly OutboxEvent[]): Promise<readonly OutboxEvent[]> => {
    const erased = await this.among(events);
    return erased.size === 0 ? events : events.filter((event) => !erased.has(event));
  };

  async among(events: readonly OutboxEvent[]): Promise<ReadonlySet<OutboxEvent>> {
    return new Set((await this.#find(events)).keys());
  }

  /** Takes ids whose rows were just found missing, and returns those whose deletion no pending erasure explains. */
  async unexplained(ids: readonly string[]): Promise<readonly string[]> {
    const known = ids.length === 0 ? null : await this.#load();
    if (known === null) return ids;
    const own = await marksById(known.store, this.#config.name, ids);
    return ids.filter((id) => own.get(id)?.some(({ hasRow }) => hasRow) !== true);
  }

  /**
   * The check that an owner applies to the events of one session. Call it after the offset was claimed.
   *
   * One read of the directory serves the whole session: `erase` waits until the offset has passed its events, so only a
   * later session can meet the events of a later erasure.
   */
  async forOwner(): Promise<Erased | undefined> {
    const known = await this.#load();
    if (known === null) return undefined;
    const { name } = this.#config;
    return {
      mayBeAmong: (events) => events.some((event) => mayBeErased(event, known)),
      among: async (events) => {
        const found = await this.#find(events);
        // The owner records these events again. The new entries need marks too, or their missing rows would count as
        // lost.
        const entries = [...found].map(([event, { mark }]) => ({
          ...entryOf(parkable(event), false),
          hasRow: mark.hasRow,
        }));
        const marked = await erasedRecords(known.store, name, entries);
        const marks = entries
          .filter((entry) => !marked.has(entry))
          .map((entry) => ({ ...erasureMarkOfRecord(entry, 0), hasRow: entry.hasRow }));
        await addMarks(known.store, name, marks);
        return new Set(found.keys());
      },
    };
  }

  /** Stores shared marks, which have this pipeline's ids, keys and checksums. */
  async share(marks: readonly ErasureMark[], committedBy: number): Promise<void> {
    const { name: pipeline, source, history } = this.#config;
    if (history === undefined) return;
    const set = { pipeline, server: serverOf(this.#identity), ...mappingOf(source.keyMapping) };
    const id = hash('sha256', JSON.stringify(set)).slice(0, 32);
    const list = new PagedList(listsOf(this.#config), DIRECTORY, ERASURES, id);
    const earlier = Date.parse((await list.readNote())?.until ?? '') || 0;
    const until = Math.max(earlier, Math.max(committedBy, Date.now()) + OVERLAP);
    await list.writeNote({ ...set, until: new Date(until).toISOString() });
    await addMarks(
      history.store,
      nameOf(id),
      marks.map((mark) => ({ ...mark, id: this.#sharedId(mark.id) })),
    );
  }

  /** Notes in the own and the shared marks that the rows with these ids are deleted. */
  async rowsAreGone(ids: readonly string[]): Promise<void> {
    const known = await this.#load();
    if (known === null) return;
    await markRowsGone(known.store, this.#config.name, ids);
    for (const { name } of known.shared)
      await markRowsGone(
        known.store,
        name,
        ids.map((id) => this.#sharedId(id)),
      );
  }

  async #find(all: readonly OutboxEvent[]): Promise<ReadonlyMap<OutboxEvent, Fit>> {
    const found = new Map<OutboxEvent, Fit>();
    const known = all.length === 0 ? null : await this.#load();
    if (known === null) return found;
    const events = all.filter((event) => mayBeErased(event, known));
    const note = (
      event: OutboxEvent,
      marks: readonly ErasureMark[] | undefined,
      changes: MappingChanges,
    ): void => {
      for (const mark of marks ?? []) {
        const by = fitsEvent(mark, event, changes);
        if (by !== null && found.get(event)?.by !== 'event') found.set(event, { mark, by });
      }
    };
    const own = await marksById(
      known.store,
      this.#config.name,
      events.map(({ id }) => id),
    );
    for (const event of events) note(event, own.get(event.id), known.changes);
    for (const { name, changes } of known.shared) {
      // A shared mark from another key mapping cannot be compared by key. If the pipeline has its own marks for the id,
      // they are more exact, and decide alone.
      const open = events.filter(
        (event) => !found.has(event) && !(changes.keysChangedAt === ALWAYS && own.has(event.id)),
      );
      const marks = await marksById(
        known.store,
        name,
        open.map(({ id }) => this.#sharedId(id)),
      );
      for (const event of open) note(event, marks.get(this.#sharedId(event.id)), changes);
    }
    const rows = [...found].filter(([, { by }]) => by === 'row');
    if (rows.length === 0) return found;
    // These rows only look like erased ones. If the history has a later event with the same id, the row belongs to that
    // event, and is not erased.
    const recorded = await known.store.lookUp(
      this.#config.name,
      rows.map(([{ id }]) => id),
      { entries: true },
    );
    for (const [event, { mark }] of rows) {
      const ofId = recorded.get(event.id);
      const others = (ofId ? recordsOfId(event.id, ofId) : []).filter(
        (record) => own.get(event.id)?.some((one) => fitsRecord(one, record)) !== true,
      );
      if (others.some((record) => traitsOfRecord(record).from > mark.to)) found.delete(event);
    }
    return found;
  }

  /** Null if nothing was erased. */
  async #load(): Promise<Known | null> {
    if (this.#known !== undefined) return this.#known;
    const [{ name, source, history }, lists] = [this.#config, listsOf(this.#config)];
    if (lists === undefined || history?.store.markErased === undefined) return null;
    const sets = (await readIfPresent(lists, DIRECTORY)).each(ERASURES);
    if (sets.length === 0) return (this.#known = null);
    const notes = await HistoryNotes.read(lists, name);
    const { keys, contents } = mappingOf(source.keyMapping);
    const shared: SharedMarks[] = [];
    for (const [id, set] of sets) {
      // The binlog of a replica that has taken over since has the events too.
      const servers = [set.server, ...(await HistoryNotes.read(lists, set.pipeline)).servers];
      const isRead = (server: SourceIdentity): boolean =>
        [this.#identity, ...notes.servers].some((own) => isSameLog(own, server, 'same'));
      // Different key functions have the same description.
      const hasSameKeys =
        set.keys === keys && (set.pipeline === name || source.keyMapping?.isComputed !== true);
      const changes = {
        keysChangedAt: hasSameKeys ? '' : ALWAYS,
        contentsChangedAt: set.contents === contents ? '' : ALWAYS,
      };
      if (servers.some(isRead)) shared.push({ name: nameOf(id), changes });
    }
    return (this.#known = {
      store: history.store,
      until:
        sets
          .map(([, { until }]) => until)
          .toSorted()
          .at(-1) ?? '',
      changes: notes.mappingChanges(source.keyMapping),
      shared,
    });
  }

  /** The id as it is in `outboxes`, where it begins with its table. */
  #sharedId(id: string): string {
    const { table = '', outboxes } = parseIdentity(this.#identity);
    return outboxes !== undefined && TABLE_PREFIX.test(id) ? id : `${table}:${id}`;
  }
}

/** The start of an event id from a table of `outboxes`: `schema.table:`. */
export const TABLE_PREFIX = /^[^:]+\.[^:]+:/;

function mayBeErased(event: OutboxEvent, { until }: Known): boolean {
  return recordedTimeOf(event.transaction) <= until || !hasCommitTime(event);
}

function mappingOf(mapping: KeyMapping | undefined): Pick<ErasuresNote, 'keys' | 'contents'> {
  const contents = [...new Set(Object.values(mapping?.contents ?? {}))].sort().join('; ');
  return { keys: mapping?.description ?? null, contents: contents === '' ? null : contents };
}

function nameOf(set: string): string {
  return `${DIRECTORY} ${set}`;
}
