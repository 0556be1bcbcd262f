import { answerOf, fail, pass, warn, type Check, type Verdict } from '@strandline/core';
import { printable } from '@strandline/core/remedy';
import { describeField, hasIdPath, keyFields, type OutboxTable } from '@strandline/source-kit';
import { PARTIAL_ID_REMEDY, partialIdProblem, UNIQUE_ID_CAVEAT } from '@strandline/source-kit/setup';
import { quoteName } from '@strandline/sql';
import { asOwner } from '../catalog/owners.js';
import { mappedColumns } from '../catalog/table.js';
import type { PostgresFacts, TableState } from './facts.js';

interface Outbox {
  readonly facts: PostgresFacts;
  readonly table: TableState;
  readonly outbox: OutboxTable;
}

/** Skips the check if the table does not exist, which `postgres-table` reports. */
function ofTable(judge: (outbox: Outbox) => Verdict | null): (facts: PostgresFacts) => Verdict | null {
  return (facts) => {
    const { outbox } = facts.config;
    const table = facts.table === null ? 'missing' : answerOf(facts.table);
    return table === 'missing' || outbox === null || table.kind === 'other'
      ? null
      : judge({ facts, table, outbox });
  };
}

export const TABLE_CHECKS: readonly Check<PostgresFacts>[] = [
  {
    /** The outbox exists and is logged, and no table inherits from it. */
    check: 'postgres-table',
    why: "Every insert into the outbox must be written to the WAL under the table's own name.",
    judge: (facts: PostgresFacts): Verdict | null => tableVerdict(facts),
  },
  {
    /** Every mapped column exists and can be streamed. */
    check: 'postgres-columns',
    why: 'The pipeline stops with PG_COLUMN_MISSING if a mapped column is not in the stream.',
    judge: ofTable(columnsVerdict),
  },
  {
    /** The headers column can hold a JSON object. */
    check: 'postgres-headers',
    why: 'Headers are read as a JSON object.',
    judge: ofTable(headersVerdict),
  },
  {
    /** The id has a unique constraint. */
    check: 'postgres-id',
    why: 'Handlers deduplicate on event.id, so two events with the same id look like a redelivery.',
    judge: ofTable(idVerdict),
  },
  {
    /** The key columns are `NOT NULL`, or `nullKey` is `'unordered'`. */
    check: 'postgres-key',
    why: 'A row without a key is undeliverable (PG_NULL_KEY).',
    judge: ofTable(keyVerdict),
  },
  {
    /** No publication makes updates or deletes of the outbox fail. */
    check: 'postgres-replica-identity',
    why:
      'Postgres rejects updates and deletes on a table without a replica identity ' +
      'if any publication publishes them, so outbox clean-up fails.',
    judge: ofTable(replicaIdentityVerdict),
  },
];

function tableVerdict({ table: asked, config }: PostgresFacts): Verdict | null {
  if (asked === null || config.outbox === null) return null;
  const table = answerOf(asked);
  const given = JSON.stringify(config.outbox.table);
  const remedy =
    'Create the table, or correct outbox.table. Names are case-sensitive; write schema.table to name the schema.';
  if (table === 'missing')
    return fail(`the table ${given} does not exist in this database, or is not on the search path`, remedy);
  if (table.kind === 'other') return fail(`${given} is not a table`, remedy);
  if (table.unlogged.length > 0) {
    return fail(
      `unlogged, temporary or foreign: ${table.unlogged.join(', ')}`,
      asOwner(table.unlogged.map((name) => `alter table ${name} set logged;`).join(' '), table.owner),
    );
  }
  if (table.child !== null) {
    return fail(
      `other tables inherit from ${table.name}, and their rows are logged under their own names`,
      `Make it a partitioned table, or end the inheritance: ${asOwner(`alter table ${table.child} no inherit ${table.sqlName};`, table.owner)}`,
    );
  }
  return pass(`${table.name}${table.kind === 'partitioned' ? ', partitioned' : ''}`);
}

function columnsVerdict({ facts, table, outbox }: Outbox): Verdict {
  const columns = new Map(table.columns.map((column) => [column.name, column]));
  const mapped = [...new Set(mappedColumns(outbox))];
  const missing = mapped.filter((name) => !columns.has(name));
  if (missing.length > 0) {
    return fail(
      `${table.name} has no column ${missing.join(', ')}`,
      `Correct the outbox options. The table's columns are ${[...columns.keys()].map(printable).join(', ')}.`,
    );
  }
  const generated = mapped.filter((name) => columns.get(name)?.isPublishable === false);
  if (generated.length === 0) return pass(mapped.join(', '));
  if (facts.server.version >= 180_000) {
    return fail(
      `virtual generated columns are not in the log: ${generated.join(', ')}`,
      'Recreate them as stored generated columns, or map the columns that they are computed from.',
    );
  }
  return fail(
    `generated columns are not in the stream: ${generated.join(', ')}`,
    asOwner(
      generated
        .map((name) => `alter table ${table.sqlName} alter column ${quoteName(name)} drop expression;`)
        .join(' '),
      table.owner,
    ),
  );
}

/** The oids of bytea, text, oid (a large object), json, bpchar, varchar and jsonb. */
const JSON_TYPES: ReadonlySet<number> = new Set([17, 25, 26, 114, 1_042, 1_043, 3_802]);

function headersVerdict({ table, outbox }: Outbox): Verdict | null {
  const column = table.columns.find(({ name }) => name === outbox.headers);
  if (column === undefined) return null;
  const found = `${column.name} ${column.typeName}`;
  if (JSON_TYPES.has(column.typeOid)) return pass(found);
  return warn(
    found,
    asOwner(
      `alter table ${table.sqlName} alter column ${quoteName(column.name)} type jsonb using to_jsonb(${quoteName(column.name)});`,
      table.owner,
    ),
  );
}

function idVerdict({ table, outbox }: Outbox): Verdict {
  const { id } = outbox;
  if (hasIdPath(outbox)) {
    return warn(
      `the id is a path in ${id}, so its uniqueness is not checked, and replay and verify scan the table`,
      'Map the id to a unique column if the table has one.',
    );
  }
  const keys = table.uniqueKeys.filter(({ coversAllRows }) => coversAllRows).map(({ columns }) => columns);
  if (keys.some((key) => key.length === 1 && key[0] === id)) return pass(`${id} is unique`);
  const columns = table.columns.map(({ name, baseType, isSerial }) => ({ name, type: baseType, isSerial }));
  const partial = partialIdProblem(
    { columns, uniqueKeys: keys, isPartitioned: table.kind === 'partitioned' },
    id,
    keyFields(outbox).map(({ column }) => column),
  );
  if (partial !== null) return warn(partial, PARTIAL_ID_REMEDY);
  // A unique key of a partitioned table must include the partition key.
  if (table.kind === 'partitioned' && keys.some((key) => key.includes(id)))
    return pass(`${id} is unique together with the partition key`);
  return warn(
    `${id} has no unique constraint`,
    table.kind === 'partitioned'
      ? `Add a unique constraint on ${id} together with the columns of the partition key.`
      : asOwner(`alter table ${table.sqlName} add unique (${quoteName(id)});`, table.owner) +
          UNIQUE_ID_CAVEAT,
  );
}

function keyVerdict({ facts, table, outbox }: Outbox): Verdict | null {
  const { key } = outbox;
  const paths = keyFields(outbox).filter(({ path }) => path !== undefined);
  if (paths.length > 0 && facts.config.nullKey === 'reject')
    return pass(`every row must have ${paths.map(describeField).join(', ')}`);
  if (typeof key === 'function' || facts.config.nullKey === 'unordered') return null;
  const names = [key].flat();
  const nullable = table.columns
    .filter(({ name, isNullable }) => isNullable && names.includes(name))
    .map(({ name }) => name);
  if (nullable.length === 0) return pass(`${names.join(', ')} not null`);
  return warn(
    `${nullable.join(', ')} may be null`,
    `${asOwner(nullable.map((name) => `alter table ${table.sqlName} alter column ${quoteName(name)} set not null;`).join(' '), table.owner)}, or set nullKey: 'unordered'`,
  );
}

function replicaIdentityVerdict({ facts, table }: Outbox): Verdict {
  const [first] = table.withoutReplicaIdentity;
  if (first === undefined) return pass(`${table.name} has a replica identity`);
  const publications = answerOf(facts.publications).filter(({ updates, deletes }) => updates || deletes);
  if (publications.length === 0)
    return pass(`${first} has no replica identity, and no publication needs one`);
  const names = publications.map(({ name }) => name).join(', ');
  const kinds = [
    ...(publications.some(({ updates }) => updates) ? ['updates'] : []),
    ...(publications.some(({ deletes }) => deletes) ? ['deletes'] : []),
  ];
  return fail(
    `${first} has no replica identity, and the publication ${names} publishes its ${kinds.join(' and ')}`,
    asOwner(
      table.withoutReplicaIdentity.map((name) => `alter table ${name} replica identity full;`).join(' '),
      table.owner,
    ),
  );
}
