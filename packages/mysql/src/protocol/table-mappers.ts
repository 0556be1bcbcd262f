import { invariant } from '@strandline/core';
import type { ColumnType, MappedTable, TableFacts } from '../catalog/table.js';
import type { FilePosition } from '../position/position.js';
import type { TableMapEvent } from './binlog-events.js';
import type { DeclaredTypes, LoggedTable } from './declared-types.js';
import { hiddenColumns } from './hidden-types.js';
import { ignoreRows, layoutOf } from './internals.js';
import { layoutProblem } from './layout-check.js';
import type { LiveLogOptions } from './live-log-options.js';
import { layoutMismatch, missingColumnNames, unknownType, type Gap } from './log-errors.js';
import { RowMapper } from './row-mapper.js';
import { loggedColumns, refuseUnknownTypes, sameColumns, tune } from './tuning.js';

type Options = Pick<LiveLogOptions, 'config' | 'table' | 'outboxes'>;

/** The row mappers of the outbox tables. A table's mapper is kept until its layout changes. */
export class TableMappers {
  readonly #options: Options;
  /** The same object recurs as long as a table is described by the same bytes, and `tune` must change it only once. */
  readonly #byMap = new WeakMap<TableMapEvent, RowMapper>();
  readonly #byTable = new Map<
    string,
    { readonly columns: readonly ColumnType[]; readonly mapper: RowMapper }
  >();

  readonly #declared: DeclaredTypes | null;
  /** The table map for which `lookUp` was last started. */
  #lookedUp: TableMapEvent | null = null;

  /** @param declared null on MySQL, whose table maps show every type */
  constructor(options: Options, declared: DeclaredTypes | null) {
    this.#options = options;
    this.#declared = declared;
  }

  /** Starts to find the declared types that `mapperFor` needs. Null if there is nothing to wait for. */
  lookUp(map: TableMapEvent, at: FilePosition): Promise<void> | null {
    const declared = this.#declared;
    if (declared === null || this.#byMap.has(map) || map === this.#lookedUp) return null;
    if (!map.hasSelfDescribingMetadata()) return null;
    this.#lookedUp = map;
    const logged = this.#logged(map, at);
    return declared.isKnown(logged) ? null : declared.load(logged);
  }

  /** The mapper of a table map: by its own column names, or by the catalog's when it carries none. */
  mapperFor(map: TableMapEvent, at: FilePosition): RowMapper | Gap {
    const known = this.#byMap.get(map);
    if (known !== undefined) return known;
    const { table, outbox } = this.#tableOf(map);
    const columns = this.#columnsOf(map, table, at);
    if ('problem' in columns) {
      ignoreRows(map);
      return columns;
    }
    const former = this.#byTable.get(table.label);
    const mapper =
      former !== undefined && sameColumns(former.columns, columns)
        ? former.mapper
        : new RowMapper(
            outbox,
            table.label,
            columns,
            this.#options.config.nullKey,
            table.charsets,
            table.indexedId?.name,
          );
    tune(map, columns, mapper.mapped, table.charsets);
    this.#byTable.set(table.label, { columns, mapper });
    this.#byMap.set(map, mapper);
    return mapper;
  }

  /** A name that `outboxes` does not match is that of the `outbox` table, which may have been renamed. */
  #tableOf({ schemaName: schema, tableName: name }: TableMapEvent): MappedTable {
    const { config, table, outboxes } = this.#options;
    if (outboxes?.has({ schema, name }) === true) return outboxes.factsOf({ schema, name });
    invariant(table !== null && config.outbox !== null, 'a table map is of an outbox');
    return { table, outbox: config.outbox };
  }

  #columnsOf(map: TableMapEvent, table: TableFacts, at: FilePosition): readonly ColumnType[] | Gap {
    refuseUnknownTypes(map, table.label, table.columns);
    if (map.hasSelfDescribingMetadata()) return this.#withDeclared(map, table, at);
    if (this.#options.config.metadata === 'full') throw missingColumnNames(table.label);
    const problem = layoutProblem(map, table.columns, table.charsets);
    if (problem !== null) throw layoutMismatch(problem);
    return table.columns;
  }

  #withDeclared(map: TableMapEvent, table: TableFacts, at: FilePosition): readonly ColumnType[] | Gap {
    const columns = loggedColumns(map, table.charsets);
    if (this.#declared === null) return columns;
    const logged = this.#logged(map, at);
    for (const hidden of logged.hidden) {
      const { index, name } = hidden;
      const type = this.#declared.typeOf(logged, hidden);
      if (type === null) return unknownType(table.label, name);
      columns[index] = { name, type, charset: columns[index]?.charset ?? null };
    }
    return columns;
  }

  #logged(map: TableMapEvent, at: FilePosition): LoggedTable {
    const { table, outbox } = this.#tableOf(map);
    const hidden = hiddenColumns(loggedColumns(map, table.charsets), layoutOf(map).types, outbox);
    return {
      schema: map.schemaName,
      name: map.tableName,
      at,
      timestamp: map.timestamp,
      hidden,
      facts: table,
    };
  }
}
