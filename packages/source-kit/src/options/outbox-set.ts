import { warning, type Logger, type SourceIdentity } from '@strandline/core';
import type { OutboxTable } from './outbox-options.js';
import { formatTableName, tableLabel, type QualifiedTable } from './table-name.js';
import { TablePattern } from './table-pattern.js';

/** One name or pattern of `outboxes`, with its mapping. */
interface OutboxEntry<Outbox extends OutboxTable = OutboxTable> {
  readonly pattern: TablePattern;
  readonly outbox: Outbox;
}

/**
 * Decides by name alone which tables belong to `outboxes`. The log records the name that a table had when a row was
 * inserted, so the same rows are events on every reading, whatever was created, renamed or dropped since.
 */
export class OutboxSet<Outbox extends OutboxTable = OutboxTable> {
  readonly entries: readonly OutboxEntry<Outbox>[];
  /** Saved with the offset, as the field `outboxes` of its identity. */
  readonly description: string;
  readonly #single: TablePattern | null;

  /** @param single the table of the `outbox` option, which is excluded from all patterns */
  constructor(entries: readonly OutboxEntry<Outbox>[], single: TablePattern | null) {
    this.entries = entries;
    this.description = JSON.stringify([...new Set(entries.map(({ pattern }) => pattern.text))].sort());
    this.#single = single;
  }

  /** Whether tables that do not exist yet can match. */
  get hasPattern(): boolean {
    return this.entries.some(({ pattern }) => pattern.table === null);
  }

  /** The first entry that matches. */
  entryOf(table: QualifiedTable): OutboxEntry<Outbox> | undefined {
    if (this.#single?.matches(table) === true) return undefined;
    return this.entries.find(({ pattern }) => pattern.matches(table));
  }

  /** The mapping of this table alone, with the prefix that keeps its ids apart from those of other tables. */
  mappingOf(table: QualifiedTable): Outbox | null {
    const outbox = this.entryOf(table)?.outbox;
    return outbox === undefined
      ? null
      : { ...outbox, table: formatTableName(table), idPrefix: `${tableLabel(table)}:` };
  }

  /** The entries that match none of these tables. */
  unmatched(tables: readonly QualifiedTable[]): readonly TablePattern[] {
    return this.entries
      .map(({ pattern }) => pattern)
      .filter((pattern) => !tables.some((table) => pattern.matches(table)))
      .filter(({ table }) => table === null || this.#single?.matches(table) !== true);
  }

  /**
   * Checks the entries that were added since the offset was saved, so that a typing error is refused. The tables of the
   * other entries may have been dropped, or be in the middle of a migration.
   *
   * @param checks `columns` throws if a table does not fit its mapping; `missing` makes the error for a name
   */
  checkNewEntries<Table extends { readonly qualified: QualifiedTable }>(
    tables: readonly Table[],
    saved: SourceIdentity,
    checks: { readonly log: Logger; columns(table: Table): unknown; missing(name: string): Error },
  ): void {
    const known = new Set(savedPatterns(saved).map(({ text }) => text));
    for (const { text, table } of this.unmatched(tables.map(({ qualified }) => qualified))) {
      if (table !== null && !known.has(text)) throw checks.missing(text);
      checks.log.warn(
        {
          table: text,
          ...warning(
            'PIPELINE_CONFIG',
            'Unless its table is yet to be created, correct the entry, or grant select on the table.',
          ),
        },
        'no table matches this entry of outboxes',
      );
    }
    for (const table of tables)
      if (!known.has(this.entryOf(table.qualified)?.pattern.text ?? '')) checks.columns(table);
  }
}

/** The names and patterns of `outboxes` with which an offset was saved. */
export function savedPatterns(identity: SourceIdentity, ignoresCase = false): readonly TablePattern[] {
  const texts = JSON.parse(identity['outboxes'] ?? '[]') as string[];
  return texts.map((text) => new TablePattern(text, '', ignoresCase));
}

/**
 * A table that has moved between `outbox` and `outboxes` since the offset was saved. Its events would get other ids, so
 * the inbox and the history would not recognize them.
 */
export function movedTable(saved: SourceIdentity, now: SourceIdentity): string | null {
  const moved = (from: SourceIdentity, to: SourceIdentity): string | null => {
    const { table = '' } = from;
    if (table === to['table']) return null;
    return savedPatterns(to).some((pattern) => pattern.matchesLabel(table)) ? table : null;
  };
  return moved(saved, now) ?? moved(now, saved);
}

/** Logs the tables of `outboxes` that have appeared or gone. Both lists hold `schema.table`. */
export function logTableChanges(log: Logger, before: readonly string[], now: readonly string[]): void {
  const [former, present] = [new Set(before), new Set(now)];
  const added = now.filter((table) => !former.has(table));
  const removed = before.filter((table) => !present.has(table));
  if (added.length > 0) log.info({ tables: added }, 'found new outbox tables');
  if (removed.length > 0) log.info({ tables: removed }, 'outbox tables were dropped or renamed');
}

/** Names a few tables in a message. */
export function listTables(labels: readonly string[]): string {
  const shown = labels.slice(0, 5).join(', ');
  return labels.length > 5 ? `${shown} and ${String(labels.length - 5)} more` : shown;
}
