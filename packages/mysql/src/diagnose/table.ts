import { describeField, hasIdPath, keyFields } from '@strandline/source-kit';
import { PARTIAL_ID_REMEDY, partialIdProblem, UNIQUE_ID_CAVEAT } from '@strandline/source-kit/setup';
import { backquoteName } from '@strandline/sql';
import { answerOf, fail, pass, warn, type Check, type Verdict } from '@strandline/core';
import type { Grants } from '../catalog/privileges.js';
import { asGrantor } from '../config/advice.js';
import { checksXa } from '../config/requirements.js';
import type { MysqlFacts, TableState } from './facts.js';

/** Skips a check if the table is missing or unusable, which `mysql-table` reports. */
function ofTable(
  judge: (table: TableState, facts: MysqlFacts) => Verdict | null,
): (facts: MysqlFacts) => Verdict | null {
  return (facts) => ('code' in facts.table ? null : judge(answerOf(facts.table), facts));
}

export const TABLE_CHECKS: readonly Check<MysqlFacts>[] = [
  {
    /** The outbox exists, is visible to the user, and is InnoDB. */
    check: 'mysql-table',
    why: 'Outbox inserts must commit and roll back with the business data, which needs InnoDB.',
    judge: ({ table, server }: MysqlFacts): Verdict | null => {
      if (!('code' in table)) return pass(`${answerOf(table).label}, InnoDB`);
      const { code, problem, remedy } = table;
      const grant = `grant select on <database>.<table> to ${server.user};`;
      return fail(`${code}: ${problem}`, code === 'MYSQL_TABLE_MISSING' ? `${remedy} ${grant}` : remedy);
    },
  },
  {
    /** Every mapped column exists, with a supported type and character set. */
    check: 'mysql-columns',
    why: 'Every mapped column must exist, with a supported type and character set.',
    judge: ofTable(({ columns }) =>
      columns === null
        ? pass('every mapped column exists and can be read')
        : fail(`${columns.code}: ${columns.problem}`, columns.remedy),
    ),
  },
  {
    /** The id has a unique constraint. */
    check: 'mysql-id',
    why: 'Handlers deduplicate on event.id, so two events with the same id look like a redelivery.',
    judge: ofTable(idVerdict),
  },
  {
    /** The key columns are `NOT NULL`, or `nullKey` is `'unordered'`. */
    check: 'mysql-key',
    why: 'A row without a key is undeliverable (MYSQL_NULL_KEY).',
    judge: ofTable(keyVerdict),
  },
];

/** Column names are case-insensitive. */
function isSame(a: string | undefined, b: string): boolean {
  return a?.toLowerCase() === b.toLowerCase();
}

function idVerdict(
  { uniqueKeys, schema, name, isPartitioned, columnTypes = [], autoIncrementColumn }: TableState,
  { config: { outbox } }: MysqlFacts,
): Verdict | null {
  if (outbox === null) return null;
  if (hasIdPath(outbox)) {
    return warn(
      `the id is a path in ${outbox.id}, so its uniqueness is not checked, and replay and verify scan the table`,
      'Map the id to a unique column if the table has one.',
    );
  }
  const keys = uniqueKeys.filter((key) => key.some((column) => isSame(column, outbox.id)));
  if (keys.some((key) => key.length === 1)) return pass(`${outbox.id} is unique`);
  const columns = columnTypes.map((column) => ({ ...column, isSerial: column.name === autoIncrementColumn }));
  const declared = (mapped: string): string =>
    columns.find((column) => isSame(column.name, mapped))?.name ?? mapped;
  const partial = partialIdProblem(
    { columns, uniqueKeys, isPartitioned },
    declared(outbox.id),
    keyFields(outbox).map(({ column }) => declared(column)),
  );
  if (partial !== null) return warn(partial, PARTIAL_ID_REMEDY);
  const idType = columns.find((column) => isSame(column.name, outbox.id))?.type ?? '';
  const found = `${outbox.id} has no unique constraint`;
  // A unique key of a partitioned table must include the partition key.
  if (isPartitioned === true)
    return keys.length > 0
      ? pass(`${outbox.id} is unique together with the partition key`)
      : warn(found, `Add a unique key on ${outbox.id} together with the columns of the partition key.`);
  if (/text|blob|json/.test(idType))
    return warn(
      found,
      `A unique key cannot cover a ${idType} column. Change ${outbox.id} to varchar or varbinary, and add one.`,
    );
  return warn(
    found,
    `alter table ${backquoteName(schema)}.${backquoteName(name)} add unique (${backquoteName(outbox.id)}); -- as a user that may alter the table${UNIQUE_ID_CAVEAT}`,
  );
}

function keyVerdict({ nullable }: TableState, { config: { outbox, nullKey } }: MysqlFacts): Verdict | null {
  if (outbox === null) return null;
  const { key } = outbox;
  if (typeof key === 'function' || nullKey === 'unordered') return null;
  const paths = keyFields(outbox).filter(({ path }) => path !== undefined);
  if (paths.length > 0) return pass(`every row must have ${paths.map(describeField).join(', ')}`);
  const names = [key].flat();
  const missing = names.filter((name) => nullable.some((column) => isSame(column, name)));
  return missing.length === 0
    ? pass(`${names.join(', ')} not null`)
    : warn(
        `${missing.join(', ')} may be null`,
        `Make it not null (alter table … modify … not null;), or set nullKey: 'unordered' on the source.`,
      );
}

export const PRIVILEGE_CHECKS: readonly Check<MysqlFacts>[] = [
  {
    /** The user has `REPLICATION SLAVE`. */
    check: 'mysql-replication-slave',
    why: 'Streaming the binlog needs this privilege.',
    judge: (facts: MysqlFacts): Verdict | null => granted(facts, 'REPLICATION SLAVE'),
  },
  {
    /** The user has `REPLICATION CLIENT`, or `BINLOG MONITOR` on MariaDB. */
    check: 'mysql-replication-client',
    why: 'Reading the binlog position and listing binlog files need this privilege.',
    judge: (facts: MysqlFacts): Verdict | null => granted(facts, 'REPLICATION CLIENT'),
  },
  {
    /** For the first start, the user can list prepared XA transactions and there are none. */
    check: 'mysql-undecided-xa',
    why: 'An XA transaction that is prepared before the first start and commits after it would never be delivered.',
    judge: xaVerdict,
  },
];

function granted({ grants: asked, server }: MysqlFacts, name: string): Verdict {
  const grants = answerOf(asked);
  const found = grants.find(name);
  if (found !== null) return pass(`${server.user} has ${found.toLowerCase()}`);
  const remedy = asGrantor(`grant ${name.toLowerCase()} on *.* to ${server.user};`);
  return lacking(grants, server.user, remedy, `${server.user} lacks ${name.toLowerCase()}`);
}

/** An inactive role may hold the privilege, which has no effect until the role is activated. */
function lacking({ hasRoles }: Grants, user: string, remedy: string, found: string): Verdict {
  return hasRoles
    ? fail(`${found}, unless an inactive role grants it`, `${remedy}, or: set default role all to ${user};`)
    : fail(found, remedy);
}

function xaVerdict({ config, offset, prepared }: MysqlFacts): Verdict | null {
  if (offset !== null || config.start === null || !checksXa(config.start, config)) return null;
  const count = answerOf(prepared);
  if (count === 0) return pass('no prepared XA transactions');
  return fail(
    `prepared XA transactions waiting for commit or rollback: ${String(count)}`,
    'xa recover; -- and for each: xa commit …; or xa rollback …;',
  );
}
