import type { LogReader, OutboxReader, Position } from '@strandline/core';
import type { RepairPosition } from '@strandline/delivery';
import type { RepairPlan } from './plan.js';
import { readIds } from './unread-ids.js';

/**
 * Tells a planned row that has changed from a new row with its id, as after `TRUNCATE`. Only the new row is in the log, which
 * must deliver it in its turn.
 */
export class ReusedIds {
  readonly #plan: RepairPlan;
  readonly #openLog: (after: Position, end: Position) => Promise<LogReader>;
  readonly #found = new Set<string>();
  /** Loaded on first use, which most repairs never come to. */
  #planned: ReadonlySet<string> | null = null;
  #readTo: Position | null = null;

  constructor(plan: RepairPlan, openLog: (after: Position, end: Position) => Promise<LogReader>) {
    this.#plan = plan;
    this.#openLog = openLog;
  }

  /** The ids after a row of the plan that new rows have taken, as far as this reader of the table has seen. */
  async after(at: RepairPosition, outbox: OutboxReader, signal: AbortSignal): Promise<ReadonlySet<string>> {
    const planned = (this.#planned ??= await this.#load(at));
    const end = await outbox.logEnd();
    const onIds = (ids: readonly string[]): Promise<void> => {
      for (const id of ids) if (planned.has(id)) this.#found.add(id);
      return Promise.resolve();
    };
    await readIds(await this.#openLog(this.#readTo ?? at.log, end), end, onIds, signal);
    this.#readTo = end;
    return this.#found;
  }

  async #load(at: RepairPosition): Promise<ReadonlySet<string>> {
    const planned = new Set<string>();
    for await (const ids of this.#plan.remaining(at)) for (const id of ids) planned.add(id);
    return planned;
  }
}
