import type { OnDoubt } from '@strandline/core';
import type { SourceTables } from '../catalog/source-tables.js';
import type { QualifiedName } from '../catalog/sql-tokens.js';
import type { DropStop } from '../config/config.js';
import type { Flavour } from '../position/gtids.js';
import { DropTracker } from './drop-tracker.js';
import type { Gap } from './log-errors.js';
import { OutboxTracker, type LoggedStatement } from './outbox-tracker.js';
import type { Warn } from './warn.js';

/** Follows the tables of both `outbox` and `outboxes` through the statements of one dump. */
export class SourceTracker {
  readonly #single: OutboxTracker | null;
  readonly #several: OutboxTracker | null;
  readonly #drops: DropTracker | null;
  readonly #stopping: DropStop | null;

  constructor(
    { table, outboxes }: SourceTables,
    flavour: Flavour,
    warn: Warn,
    stopping: DropStop | null = null,
  ) {
    this.#drops = table && new DropTracker(table);
    this.#stopping = stopping;
    this.#single = table && new OutboxTracker(table, flavour, warn);
    const all = outboxes?.present ?? [];
    const several = outboxes && {
      schema: '',
      name: '',
      label: 'outboxes',
      writers: outboxes.shared.writers,
      ignoresCase: outboxes.ignoresCase,
      autoIncrement: all.length > 0 && all.every((one) => one.table.autoIncrement),
      hasStandardCounter: all.length > 0 && all.every((one) => one.table.hasStandardCounter === true),
      matched: outboxes,
    };
    this.#several = several && new OutboxTracker(several, flavour, warn);
  }

  /** Whether the outbox has lost its name. A dump that resumes meanwhile must read the statement that took it. */
  get renamed(): boolean {
    return this.#single?.renamed === true || this.#drops?.isDropped === true;
  }

  isOutbox(name: QualifiedName): boolean {
    return this.#single?.isOutbox(name) === true || this.#several?.isOutbox(name) === true;
  }

  /** Must see the table of every table map. Returns whether its rows are needed. */
  mapped(name: QualifiedName): boolean {
    this.#single?.written(name);
    this.#several?.written(name);
    return this.isOutbox(name);
  }

  /** Returns the gap that the statement may leave in the stream, if any. Throws if reading must stop at a dropped outbox. */
  apply(statement: LoggedStatement, onDoubt: OnDoubt): Gap | null {
    if (this.#stopping !== null && this.#drops?.apply(statement.query, statement.schema) === true) {
      if (!this.#stopping.isDoubt) throw this.#drops.error(this.#stopping.pipeline);
      onDoubt(this.#drops.doubt(statement.place));
    }
    const gaps = [this.#single?.apply(statement, onDoubt), this.#several?.apply(statement, onDoubt)];
    return gaps[0] ?? gaps[1] ?? null;
  }
}
