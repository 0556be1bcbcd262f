import {
  fail,
  failWith,
  findingsOf,
  pass,
  StrandlineError,
  warn,
  type Finding,
  type Verdict,
} from '@strandline/core';
import { listTables } from '@strandline/source-kit';
import { quoteName } from '@strandline/sql';
import type pg from 'pg';
import { findMatches, findWritten, resolveOutboxes, type MatchedTable } from '../catalog/outboxes.js';
import { readTablePrivileges } from '../catalog/privileges.js';
import { createPublicationStatement, findUnpublished } from '../catalog/publication.js';
import { adviceFor } from '../config/advice.js';
import { checkColumns } from '../protocol/row-mapper.js';
import type { PostgresFacts } from './facts.js';
import { publishTablesRemedy } from './statements.js';
import type { SessionRequest } from '../continuity/session-request.js';

const CHECK = {
  /** Every entry of `outboxes` matches a table. Each table fits its mapping and is published, and new ones are published automatically. */
  check: 'postgres-outboxes',
  why: 'Every table of outboxes must fit its mapping, and be in the publication before its first insert.',
};

/** One finding for all tables of `outboxes`: the most serious problem. */
export async function diagnoseOutboxes(
  sql: pg.Client,
  request: SessionRequest,
  facts: PostgresFacts,
): Promise<readonly Finding[]> {
  const verdict = await judge(sql, request, facts).catch((error: unknown) => {
    if (!(error instanceof StrandlineError)) throw error;
    return failWith(error as StrandlineError);
  });
  return findingsOf([{ ...CHECK, judge: () => verdict }], null);
}

async function judge(
  sql: pg.Client,
  { config, publication }: SessionRequest,
  facts: PostgresFacts,
): Promise<Verdict | null> {
  const { isSuperuser } = facts.server;
  const single = facts.table !== null && 'answer' in facts.table ? facts.table.answer : 'missing';
  const set = await resolveOutboxes(sql, config.outboxes, single === 'missing' ? null : single);
  if (set === null) return null;
  const tables = await findMatches(sql, set);
  for (const { table, outbox } of tables) checkColumns(outbox, table.name, table.columns);
  const found = 'answer' in facts.publication ? facts.publication.answer : null;
  if (found !== null) {
    const missing = await findUnpublished(sql, found, tables, config);
    // A start adds an empty table if it may, and otherwise continues until a row is inserted.
    if (missing.length > 0)
      return ((await findWritten(sql, missing)).length > 0 ? fail : warn)(
        `${publication} does not contain ${namesOf(missing)}`,
        publishTablesRemedy(
          found,
          missing.map(({ table }) => table),
          (await privilegesOf(sql, missing)).map(({ owner }) => owner),
        ),
      );
  }
  const unmatched = set.unmatched(tables.map(({ qualified }) => qualified));
  if (unmatched.length > 0) {
    const isFatal = facts.offset === null && unmatched.some(({ table }) => table !== null);
    const names = listTables(unmatched.map(({ text }) => text));
    return (isFatal ? fail : warn)(
      `no table matches ${names}`,
      'Create the table, or correct or remove the entry in outboxes.',
    );
  }
  const summary = `${String(tables.length)} tables match and fit their mappings`;
  if (!set.hasPattern || (found?.allTables ?? isSuperuser)) return pass(summary);
  const owner = found === null ? 'the publication' : `the publication (${quoteName(found.owner.name)})`;
  const each = `In the transaction that creates a tenant, run as a role that owns the table and ${owner}: alter publication ${quoteName(publication)} add table <table>;`;
  const all = `begin; drop publication if exists ${quoteName(publication)}; ${createPublicationStatement(publication, tables, true)}; commit;`;
  return warn(
    `${summary}, but a new one is not published automatically`,
    `${each} Or publish all tables, as ${facts.service === null ? 'a superuser' : `${adviceFor(facts.service).administrator}, if the service allows it`}: ${all}`,
  );
}

function privilegesOf(
  sql: pg.Client,
  tables: readonly MatchedTable[],
): ReturnType<typeof readTablePrivileges> {
  return readTablePrivileges(
    sql,
    tables.map(({ qualified }) => qualified),
  );
}

function namesOf(tables: readonly MatchedTable[]): string {
  return listTables(tables.map(({ table }) => table.name));
}
