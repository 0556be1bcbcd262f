import type { OldPartition, OutboxPruner, PrunerRequest, Removal, RowKey, RowScan } from '@strandline/core';

/** Rows that one statement reads when no index orders them by age; this takes a few milliseconds. */
const SCAN_LIMIT = 10_000;

export interface ScannedRow {
  readonly key: RowKey;
  /** The row's `event.id`. */
  readonly id: string;
  readonly old: boolean;
}

/** A dialect's statements on outbox rows. Times are milliseconds since 1970, and a row from before `cutoff` is old. */
export interface PrunableRows extends Pick<OutboxPruner, 'oldest'> {
  readonly hasAgeIndex: boolean;
  /** The server's clock. */
  now(): Promise<number>;
  /** Old rows, oldest first. */
  byAge(cutoff: number, limit: number): Promise<readonly ScannedRow[]>;
  /** Rows of any age, in key order, of the table or of one partition. */
  byKey(
    cutoff: number,
    after: RowKey | null,
    limit: number,
    partition?: OldPartition,
  ): Promise<readonly ScannedRow[]>;
  /** Must check the age again, because a new row may have reused the key of a deleted one. */
  remove(cutoff: number, keys: readonly RowKey[]): Promise<Removal>;
  survey(cutoff: number): ReturnType<OutboxPruner['survey']>;
}

/** The rows and partitions of an outbox. */
export interface PrunableTable {
  readonly rows: PrunableRows;
  readonly partitions: Pick<OutboxPruner, 'setAside' | 'drop'> & {
    list(cutoff: number): Promise<readonly OldPartition[]>;
  };
}

interface SqlPrunerOptions extends PrunableTable {
  readonly request: Pick<PrunerRequest, 'keep'>;
}

/** Finds and removes old rows and partitions. Each source adds the proof, from its log, that they are settled. */
export abstract class SqlPruner {
  readonly #options: SqlPrunerOptions;
  /** Fixed when a scan begins, so that its pages and deletes agree on which rows are old. */
  #cutoff = 0;

  constructor(options: SqlPrunerOptions) {
    this.#options = options;
  }

  async look(after: RowKey | null, limit: number, withIds = false): Promise<RowScan> {
    const { rows } = this.#options;
    if (after === null) await this.#renewCutoff();
    const byAge = rows.hasAgeIndex && after === null;
    const page = byAge ? limit : Math.min(limit, SCAN_LIMIT);
    const found = await (byAge
      ? rows.byAge(this.#cutoff, page)
      : rows.byKey(this.#cutoff, after?.length === 0 ? null : after, page));
    const old = found.filter((row) => row.old);
    // The age index always yields the same oldest rows. If those are kept, only a scan by key gets past them.
    const next = byAge ? (withIds ? [] : null) : (found.at(-1)?.key ?? null);
    return {
      old: old.map(({ key }) => key),
      ...(withIds && { ids: old.map(({ id }) => id) }),
      looked: found.length,
      last: found.length < page ? null : next,
    };
  }

  async *idsIn(partition: OldPartition): AsyncGenerator<readonly string[]> {
    for (let after: RowKey | null = null; ;) {
      const found = await this.#options.rows.byKey(this.#cutoff, after, SCAN_LIMIT, partition);
      after = found.at(-1)?.key ?? null;
      if (after === null) return;
      yield found.map(({ id }) => id);
    }
  }

  remove(keys: readonly RowKey[]): Promise<Removal> {
    return this.#options.rows.remove(this.#cutoff, keys);
  }

  async partitions(): Promise<readonly OldPartition[]> {
    return this.#options.partitions.list(await this.#renewCutoff());
  }

  setAside(partition: OldPartition): Promise<'done' | 'locked' | 'refused'> {
    return this.#options.partitions.setAside(partition);
  }

  drop(partition: OldPartition): Promise<'done' | 'locked' | 'refused'> {
    return this.#options.partitions.drop(partition);
  }

  async survey(): ReturnType<OutboxPruner['survey']> {
    return this.#options.rows.survey(await this.#renewCutoff());
  }

  oldest(): Promise<string | null> {
    return this.#options.rows.oldest();
  }

  async #renewCutoff(): Promise<number> {
    this.#cutoff = (await this.#options.rows.now()) - this.#options.request.keep;
    return this.#cutoff;
  }
}
