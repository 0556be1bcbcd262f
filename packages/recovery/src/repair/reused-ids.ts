import type { LogReader, OutboxReader, Position } from '@strandline/core';
import type { RepairPosition } from '@strandline/delivery';
import { plannedRowChecksum, type RepairPlan } from './plan.js';
import { eventsUntil } from './unread-ids.js';

/**
 * Tells a planned row that was updated from a new row that has taken its id.
 *
 * Suppose that a plan has row 3, and at delivery the row's checksum differs. If the row was updated, the repair
 * delivers it. If the table was truncated and this is a new row 3, the log will deliver it in its turn, and the repair
 * must leave it out. Only a new row has an insert in the log that follows the repair, so this class searches that log
 * for the plan's ids.
 */
export class ReusedIds {
  readonly #plan: RepairPlan;
  readonly #openLog: (after: Position, end: Position) => Promise<LogReader>;
  readonly #found = new Map<string, string>();
  /** The plan's remaining ids. They are loaded on first use, because most repairs find no changed row. */
  #planned: ReadonlySet<string> | null = null;
  #readTo: Position | null = null;

  constructor(plan: RepairPlan, openLog: (after: Position, end: Position) => Promise<LogReader>) {
    this.#plan = plan;
    this.#openLog = openLog;
  }

  /** The plan's ids after `at` that the log has too, up to its end as `outbox` sees it now, each with the checksum of that insert. */
  async after(
    at: RepairPosition,
    outbox: OutboxReader,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, string>> {
    const planned = (this.#planned ??= await this.#load(at));
    const end = await outbox.logEnd();
    await using reader = await this.#openLog(this.#readTo ?? at.log, end);
    for await (const events of eventsUntil(reader, end, signal))
      for (const event of events)
        if (planned.has(event.id)) this.#found.set(event.id, plannedRowChecksum(event));
    this.#readTo = end;
    return this.#found;
  }

  async #load(at: RepairPosition): Promise<ReadonlySet<string>> {
    const planned = new Set<string>();
    for await (const ids of this.#plan.remaining(at)) for (const id of ids) planned.add(id);
    return planned;
  }
}
