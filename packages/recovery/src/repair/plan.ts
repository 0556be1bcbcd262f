import { randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { IdListStore, OutboxEvent } from '@strandline/core';
import { PipelineError, type RepairPosition } from '@strandline/delivery';
import { checksumOf } from '../history/entries.js';
import { HistoryNotes } from '../history/notes.js';
import { StartPlan } from './start-plan.js';

const PREFIX = 'repair:';
/** The list that has the marks of a plan's rows, page for page. Plans from before version 0.4.0 have none. */
const marksOf = (list: string): string => `marks of ${list}`;
/** Ids in each page but the last. Positions are mapped to pages by it, so it must not change. */
const PAGE = 100;

export interface PlannedRow {
  readonly id: string;
  readonly mark: string;
}

/** A row whose mark has changed was updated or is mapped differently, or it is a new row with the same id. */
export function markOf(row: OutboxEvent): string {
  // The key of an unordered row is made from its position.
  return crc32(row.key.replace(row.position, ''), checksumOf(row)).toString(36);
}

/** The ids that one repair delivers, in their order. It is stored before the offset refers to it. */
export class RepairPlan {
  readonly id: string;
  readonly pipeline: string;
  /** Set by `size` if the plan is that of a start from another pipeline's history. */
  start: StartPlan | null = null;
  readonly #lists: IdListStore;
  readonly #list: string;

  /** @param id the id of a stored plan; by default a new one */
  constructor(lists: IdListStore, pipeline: string, id: string = randomBytes(8).toString('hex')) {
    this.id = id;
    this.#lists = lists;
    this.pipeline = pipeline;
    this.#list = PREFIX + id;
  }

  /**
   * To be called before the history is read. The note is gone if the store goes back in time after that, and it lets the next
   * repair find and remove a list that a crash left unfinished.
   */
  begin(): Promise<void> {
    return this.#lists.setNote(this.pipeline, this.#list, '');
  }

  /** Resolves with the number of ids. The plan is usable only after `finish`. */
  async write(pages: AsyncIterable<readonly PlannedRow[]>): Promise<number> {
    let stored = 0;
    const buffer: PlannedRow[] = [];
    const flush = async (): Promise<void> => {
      const rows = buffer.splice(0, PAGE);
      const [ids, marks] = [rows.map(({ id }) => id), rows.map(({ mark }) => mark)];
      await this.#lists.setPage(this.pipeline, this.#list, stored / PAGE, ids);
      await this.#lists.setPage(this.pipeline, marksOf(this.#list), stored / PAGE, marks);
      stored += rows.length;
    };
    for await (const rows of pages) {
      buffer.push(...rows);
      while (buffer.length >= PAGE) await flush();
    }
    if (buffer.length > 0) await flush();
    return stored;
  }

  /**
   * To be called after the plan's gap is noted, so that a failover cannot keep the plan and lose its doubts. Throws a
   * transient error if the store has gone back in time since `begin`.
   */
  async finish(size: number): Promise<void> {
    if (!(await this.#lists.notes(this.pipeline)).has(this.#list)) throw writesLost();
    await this.#lists.setNote(this.pipeline, this.#list, String(size));
    // Checked last: a failover that takes the note after this takes the size with it.
    if (!(await HistoryNotes.read(this.#lists, this.pipeline)).gaps.has(this.id)) throw writesLost();
  }

  /** The number of ids. Throws `VERIFY_PLAN_LOST`. */
  async size(at: RepairPosition): Promise<number> {
    const notes = await this.#lists.notes(this.pipeline);
    const start = StartPlan.among(notes, this.#lists, this.pipeline);
    if (start?.note.plan === this.id && !start.note.isOver) {
      this.start = start;
      return start.note.events;
    }
    const note = notes.get(this.#list);
    // An empty note is that of an unfinished list: a failover has taken the later writes.
    if (note === undefined || note === '') throw planLost(at);
    return Number(note);
  }

  /** Some of the ids that follow a row. There must be at least one. Throws `VERIFY_PLAN_LOST`. */
  async after(at: RepairPosition): Promise<readonly string[]> {
    const ids =
      this.start === null
        ? await this.#restOfPage(this.#list, at)
        : (await this.start.after(at.row))?.map(({ id }) => id);
    if (ids === undefined) throw planLost(at);
    return ids;
  }

  /** The marks of the same rows, if the plan has any. */
  marksAfter(at: RepairPosition): Promise<readonly string[] | undefined> {
    return this.#restOfPage(marksOf(this.#list), at);
  }

  /** All ids that follow a row, in pages. Throws `VERIFY_PLAN_LOST`. */
  async *remaining(after: RepairPosition): AsyncGenerator<readonly string[]> {
    const size = await this.size(after);
    for (let { row } = after; row < size;) {
      const ids = await this.after({ ...after, row });
      yield ids;
      row += ids.length;
    }
  }

  /** Leaves a doubt that `verify` reports until an operator accepts it. */
  async noteDeletedRows(areLogged = true): Promise<void> {
    const notes = await HistoryNotes.read(this.#lists, this.pipeline);
    const earlier = notes.gaps.get(this.id)?.doubts.filter(({ code }) => code !== 'deleted-rows') ?? [];
    const problem = `Missing rows were deleted before the repair could deliver them.${areLogged ? ' The log of the repair has their ids.' : ''}`;
    const doubts = [...earlier, { code: 'deleted-rows' as const, problem }];
    await notes.setGap(this.id, { state: 'repaired', plan: this.id, doubts, isAccepted: false });
  }

  remove(): Promise<void> {
    return this.#remove(this.#list);
  }

  async removeOthers(): Promise<void> {
    for (const list of (await this.#lists.notes(this.pipeline)).keys())
      if (list.startsWith(PREFIX) && list !== this.#list) await this.#remove(list);
  }

  /** The marks go first, because only the plan has a note by which it can be found. */
  async #remove(list: string): Promise<void> {
    await this.#lists.remove(this.pipeline, marksOf(list));
    await this.#lists.remove(this.pipeline, list);
  }

  async #restOfPage(list: string, { row }: RepairPosition): Promise<readonly string[] | undefined> {
    return (await this.#lists.page(this.pipeline, list, Math.floor(row / PAGE)))?.slice(row % PAGE);
  }
}

function writesLost(): Error {
  return new PipelineError(
    'VERIFY_PLAN_LOST',
    'The SQL store has lost writes while the repair was planned. Nothing was delivered.',
    'Repair again.',
    { transient: true },
  );
}

export function planLost({ log }: RepairPosition): Error {
  return new PipelineError(
    'VERIFY_PLAN_LOST',
    'The offset is in a repair, but the SQL store does not have its list of rows.',
    `Check that deadLetters names the same database as before. Otherwise run \`strandline offsets set '${log}'\`, and then \`strandline verify --repair\`.`,
  );
}
