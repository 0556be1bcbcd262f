import type { OldPartition, OutboxPruner, PrunerRequest, RowKey, RowsLook } from '@strandline/core';

/** Rows that one statement reads when no index orders them by age; this takes a few milliseconds. */
const SCAN_LIMIT = 10_000;

export interface ScannedRow {
  readonly key: RowKey;
  readonly old: boolean;
}

/** A dialect's statements on outbox rows. Times are milliseconds since 1970, and a row from before `cutoff` is old. */
export interface PrunableRows extends Pick<OutboxPruner, 'oldest'> {
  readonly hasAgeIndex: boolean;
  /** The server's clock. */
  now(): Promise<number>;
  /** Old rows, oldest first. */
  byAge(cutoff: number, limit: number): Promise<readonly ScannedRow[]>;
  /** Rows of any age, in key order. */
  byKey(cutoff: number, after: RowKey | null, limit: number): Promise<readonly ScannedRow[]>;
  /** Must check the age again, because a new row may have reused the key of a deleted one. */
  remove(cutoff: number, keys: readonly RowKey[]): Promise<number | 'locked'>;
  survey(cutoff: number): ReturnType<OutboxPruner['survey']>;
}

interface Parts {
  readonly asked: Pick<PrunerRequest, 'keep'>;
  readonly rows: PrunableRows;
  readonly partitions: Pick<OutboxPruner, 'setAside' | 'drop'> & {
    list(cutoff: number): Promise<readonly OldPartition[]>;
  };
}

/** Finds and removes old rows and partitions. Each source adds the proof, from its log, that they are settled. */
export abstract class SqlPruner {
  readonly #parts: Parts;
  /** Fixed when a scan begins, so that its pages and deletes agree on which rows are old. */
  #cutoff = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async look(after: RowKey | null, limit: number): Promise<RowsLook> {
    const { rows } = this.#parts;
    if (after === null) await this.#renewCutoff();
    const page = Math.min(limit, SCAN_LIMIT);
    const found = await (rows.hasAgeIndex
      ? rows.byAge(this.#cutoff, limit)
      : rows.byKey(this.#cutoff, after, page));
    return {
      old: found.filter(({ old }) => old).map(({ key }) => key),
      looked: found.length,
      last: rows.hasAgeIndex || found.length < page ? null : (found.at(-1)?.key ?? null),
    };
  }

  remove(keys: readonly RowKey[]): Promise<number | 'locked'> {
    return this.#parts.rows.remove(this.#cutoff, keys);
  }

  async partitions(): Promise<readonly OldPartition[]> {
    return this.#parts.partitions.list(await this.#renewCutoff());
  }

  setAside(partition: OldPartition): Promise<'done' | 'locked' | 'refused'> {
    return this.#parts.partitions.setAside(partition);
  }

  drop(partition: OldPartition): Promise<'done' | 'locked'> {
    return this.#parts.partitions.drop(partition);
  }

  async survey(): ReturnType<OutboxPruner['survey']> {
    return this.#parts.rows.survey(await this.#renewCutoff());
  }

  oldest(): Promise<string | null> {
    return this.#parts.rows.oldest();
  }

  async #renewCutoff(): Promise<number> {
    this.#cutoff = (await this.#parts.rows.now()) - this.#parts.asked.keep;
    return this.#cutoff;
  }
}
