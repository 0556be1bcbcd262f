import {
  likeliest,
  MAX_TABLE_NAMES,
  MAX_INSPECTED_TABLES,
  type Survey,
  type TableFacts,
  type TableName,
} from '@strandline/source-kit/setup';
import { printableSql } from '@strandline/sql';
import type pg from 'pg';
import { readKeys } from '../catalog/keys.js';
import { readTablePrivileges } from '../catalog/privileges.js';
import { progressColumns } from '../catalog/progress-columns.js';
import { candidateOf } from '../catalog/row-order.js';
import { readStatistics } from '../catalog/statistics.js';
import {
  describeTablesByOid,
  listUserTables,
  primaryKeyOf,
  type TableDescription,
} from '../catalog/table.js';

/** Describes the named tables and those that most resemble an outbox, in five queries however many there are. */
export async function surveyTables(
  sql: pg.Client,
  isNamed: (table: TableName) => boolean,
): Promise<Pick<Survey, 'tableCount' | 'tables' | 'matches'>> {
  const all = await listUserTables(sql, MAX_TABLE_NAMES);
  const named = all.filter(isNamed);
  const chosen = new Set([...named.slice(0, MAX_INSPECTED_TABLES), ...likeliest(all, MAX_INSPECTED_TABLES)]);
  const oids = [...chosen].map(({ oid }) => oid);
  const tables = new Map((await describeTablesByOid(sql, oids)).map((table) => [table.oid, table]));
  const keys = await readKeys(sql, oids);
  const statistics = await readStatistics(sql, oids);
  const blocked = [...tables.values()].filter((table) => obstacleOf(table) !== null);
  const privileges = await readTablePrivileges(
    sql,
    blocked.map(({ qualified }) => qualified),
  );
  const owners = new Map(blocked.map(({ oid }, index) => [oid, privileges[index]?.owner.login]));
  return {
    tableCount: all.length,
    matches: named.map(({ schema, name }) => ({ schema, name })),
    tables: oids.flatMap((oid): TableFacts | [] => {
      const table = tables.get(oid);
      // The table was dropped after it was listed.
      if (table === undefined) return [];
      const obstacle = obstacleOf(table);
      return {
        ...table.qualified,
        columns: table.columns
          .filter(({ isDropped, isPublishable }) => !isDropped && isPublishable)
          .map(({ name, baseType, isNullable, isSerial, isGenerated }) => ({
            name,
            type: baseType,
            nullable: isNullable,
            isSerial,
            isGenerated,
          })),
        // A partial index counts too: it still shows that a column is meant as an identifier.
        uniqueKeys: keys.get(oid)?.uniqueKeys.map(({ columns }) => columns) ?? [],
        order: { columns: table.columns.map(candidateOf), uniqueKeys: table.uniqueColumns },
        progressColumns: progressColumns(table.columns),
        primaryKey: primaryKeyOf(table.columns),
        ...(statistics.get(oid) ?? { rows: null, writes: null }),
        obstacle: obstacle && { ...obstacle, owner: owners.get(oid) },
      };
    }),
  };
}

/** The conditions under which the stream refuses a table. */
export function obstacleOf({
  sqlName,
  persistence,
  unlogged,
  child,
}: Pick<TableDescription, 'sqlName' | 'persistence' | 'unlogged' | 'child'>): TableFacts['obstacle'] {
  if (persistence !== 'permanent')
    return {
      what: 'The table is unlogged, so its rows never reach the WAL.',
      sql: `alter table ${sqlName} set logged;`,
    };
  if (unlogged.length > 0)
    return {
      what: 'A partition of the table is unlogged or foreign, so its rows never reach the WAL.',
      sql: unlogged.map((name) => `alter table ${name} set logged;`).join(' '),
    };
  if (child !== null)
    return {
      what: 'Other tables inherit from this one, and their rows would not be delivered.',
      sql: `-- make it a partitioned table, or for each child: alter table … no inherit ${printableSql(sqlName)};`,
    };
  return null;
}
