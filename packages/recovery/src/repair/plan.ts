import { randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { advise, question, strandline, type IdListStore, type OutboxEvent } from '@strandline/core';
import { PipelineError, type RepairPosition } from '@strandline/delivery';
import { checksumOf } from '../history/entries.js';
import { HistoryNotes, type Doubt } from '../history/notes.js';
import { inPages, Ledger, PagedList, type ListOf } from '../ledger/ledger.js';
import { GAP, REPAIR, REPAIR_MARKS } from '../ledger/records.js';
import { StartPlan } from './start-plan.js';

export interface PlannedRow {
  readonly id: string;
  readonly mark: string;
}

/**
 * A checksum of a row's key and content, which the plan stores as the row's `mark`. If it differs at delivery, the row
 * was updated, is mapped differently, or is a new row with the same id.
 */
export function plannedRowChecksum(row: OutboxEvent): string {
  // The key of an unordered row is made from its position.
  return crc32(row.key.replace(row.position, ''), checksumOf(row)).toString(36);
}

/**
 * The ids that one repair delivers, in their order. The plan is stored before the offset refers to it.
 *
 * A failover of the SQL store can lose the latest writes while the planner continues, which would leave a plan with
 * missing pages. So `begin` writes an empty note, `write` the pages, and `finish` puts the plan's size into the note
 * only if the earlier writes are still there.
 */
export class RepairPlan {
  readonly id: string;
  readonly pipeline: string;
  /** Set by `size` if the plan is that of a start from another pipeline's history. */
  start: StartPlan | null = null;
  readonly #lists: IdListStore;
  readonly #ids: ListOf<typeof REPAIR>;
  readonly #marks: ListOf<typeof REPAIR_MARKS>;

  /** @param id the id of a stored plan; by default a new one */
  constructor(lists: IdListStore, pipeline: string, id: string = randomBytes(8).toString('hex')) {
    this.id = id;
    this.#lists = lists;
    this.pipeline = pipeline;
    this.#ids = new PagedList(lists, pipeline, REPAIR, id);
    this.#marks = new PagedList(lists, pipeline, REPAIR_MARKS, id);
  }

  /**
   * Writes the plan's empty note. Call it before the history is read: if the store goes back in time after that, the
   * note is lost too, which `finish` detects. The note also lets the next repair find and remove a plan that a crash
   * left unfinished.
   */
  begin(): Promise<void> {
    return this.#ids.writeNote(null);
  }

  /** Resolves with the number of ids. The plan is usable only after `finish`. */
  async write(pages: AsyncIterable<readonly PlannedRow[]>): Promise<number> {
    let [stored, number] = [0, 0];
    for await (const rows of inPages<PlannedRow>(pages, { size: REPAIR.page.size })) {
      const [ids, marks] = [rows.map(({ id }) => id), rows.map(({ mark }) => mark)];
      await this.#ids.write([ids], number);
      number = await this.#marks.write([marks], number);
      stored += rows.length;
    }
    return stored;
  }

  /**
   * To be called after the plan's gap is noted, so that a failover cannot keep the plan and lose its doubts. Throws a
   * transient error if the store has gone back in time since `begin`.
   */
  async finish(size: number): Promise<void> {
    if (!(await this.#ledger()).has(REPAIR, this.id)) throw writesLost();
    await this.#ids.writeNote(size);
    // The gap's note is checked last. It was written before the size, so a failover that loses it after this check
    // loses the size too.
    if (!(await this.#ledger()).has(GAP, this.id)) throw writesLost();
  }

  /** The number of ids. Throws `VERIFY_PLAN_LOST`. */
  async size(at: RepairPosition): Promise<number> {
    const ledger = await this.#ledger();
    const start = StartPlan.among(ledger);
    if (start?.note.plan === this.id && !start.note.isOver) {
      this.start = start;
      return start.note.events;
    }
    const size = ledger.get(REPAIR, this.id);
    // The note is missing or unfinished if a failover has taken the later writes.
    if (size === null) throw planLost(at);
    return size;
  }

  /** Some of the ids that follow a row. There must be at least one. Throws `VERIFY_PLAN_LOST`. */
  async after(at: RepairPosition): Promise<readonly string[]> {
    const ids = this.start === null ? await this.#ids.from(at.row) : await this.start.idsAfter(at.row);
    if (ids === null) throw planLost(at);
    return ids;
  }

  /** The checksums of the rows that `after` returns. Null if the plan has none. */
  marksAfter(at: RepairPosition): Promise<readonly string[] | null> {
    return this.#marks.from(at.row);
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

  /**
   * Leaves a doubt that `verify` reports until an operator accepts it. Resolves with whether one has.
   *
   * @param example the id of such a row, if the repair has met it
   */
  async noteDeletedRows(example?: string): Promise<boolean> {
    const notes = await HistoryNotes.read(this.#lists, this.pipeline);
    const { doubts: known = [], isAccepted = false } = notes.gaps.get(this.id) ?? {};
    const { problem } = deletedRows(example);
    if (example !== undefined && isAccepted && known.some((one) => one.problem === problem)) return true;
    const earlier = known.filter(({ code }) => code !== 'deleted-rows');
    const doubts = [...earlier, deletedRows(example)];
    await notes.setGap(this.id, { state: 'compared', plan: this.id, doubts, isAccepted: false });
    return false;
  }

  /** The marks go first, because only the plan has a note by which it can be found. */
  async remove(): Promise<void> {
    await this.#marks.remove();
    await this.#ids.remove();
  }

  async removeOthers(kept?: string): Promise<void> {
    for (const id of (await this.#ledger()).ids(REPAIR))
      if (id !== this.id && id !== kept) await new RepairPlan(this.#lists, this.pipeline, id).remove();
  }

  #ledger(): Promise<Ledger> {
    return Ledger.read(this.#lists, this.pipeline);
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
    question(
      'Does deadLetters name the same database as before?',
      ['it names another one', 'correct it.'],
      [
        'it does',
        advise`run ${strandline('offsets', 'set', log)}, and then ${strandline('verify', '--repair')}.`,
      ],
    ),
  );
}

export function deletedRows(example?: string): Doubt {
  const such = example === undefined ? '' : `, such as ${example},`;
  return {
    code: 'deleted-rows',
    problem: `Missing rows${such} were deleted before the repair could deliver them.`,
  };
}
