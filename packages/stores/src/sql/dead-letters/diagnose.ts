import { findingsOf, remedyOf, type Asked, type DeadLetterLimits, type Finding } from '@strandline/core';
import { LettersError, problemOf, setUpOr } from '../database/errors.js';
import { SELECTED } from './letter-rows.js';
import { tryCreating } from '../database/attempts.js';
import { pendingMigrations } from '../database/migrate.js';
import { DEAD_LETTER_GROUP } from './migrations.js';
import { integerOf } from '../database/row.js';
import type { Tables } from './tables.js';
import { hashOf } from '../database/text.js';
import type { Transactions } from '../database/transactions.js';
import { LETTERS_CHECKS, type LetterUsage, type TablesState } from './checks.js';

/** Checks that dead letters can be stored, and counts them. Runs one query at a time and changes nothing. */
export async function diagnose(
  transactions: Transactions,
  tables: Tables,
  pipelines: readonly string[],
  limits: DeadLetterLimits,
): Promise<readonly Finding[]> {
  const database = await tryQuery(() =>
    tables.dialect.checkDatabase({
      run: async (sql, values = []) => ({ rows: await transactions.rows(sql, values), changed: 0 }),
    }),
  );
  const state = await tryQuery(() => readTablesState(transactions, tables));
  const isUsable = 'answer' in state && state.answer.kind === 'usable';
  const held = isUsable ? await tryQuery(() => readUsage(transactions, tables, pipelines)) : { answer: null };
  return findingsOf(LETTERS_CHECKS, { limits, database, tables: state, held });
}

/**
 * Turns a schema error into a result. Other errors, such as an unreachable database, reach the caller, which reports
 * them once.
 */
async function tryQuery<T>(query: () => Promise<T>): Promise<Asked<T>> {
  try {
    return { answer: await query() };
  } catch (error) {
    if (!(error instanceof LettersError) || error.code !== 'LETTERS_SCHEMA') throw error;
    return { unasked: problemOf(error), ...remedyOf(error) };
  }
}

async function readTablesState(transactions: Transactions, tables: Tables): Promise<TablesState> {
  try {
    const { from, to, sql: ddl } = await pendingMigrations(transactions, tables, DEAD_LETTER_GROUP);
    if (from === null)
      return {
        kind: 'missing',
        refusal: await tryCreating(transactions, tables, DEAD_LETTER_GROUP),
        remedy: setUpOr(tables, ddl),
      };
    if (from < to) return { kind: 'outdated', version: to, ddl };
    await transactions.rows(`select ${SELECTED} from ${tables.letters} where 1 = 0`, []);
    for (const sql of privilegeProbes(tables)) await transactions.rows(sql, []);
    return { kind: 'usable' };
  } catch (error) {
    if (!(error instanceof LettersError) || error.code !== 'LETTERS_SCHEMA') throw error;
    return { kind: 'unusable', problem: problemOf(error), remedy: remedyOf(error) };
  }
}

/** EXPLAIN needs the privileges of its statement, and runs nothing. */
function privilegeProbes({ letters, keys, owners, dialect }: Tables): readonly string[] {
  return [letters, keys, owners].flatMap((table) => {
    const column = table === owners ? 'epoch' : 'pipeline';
    return [
      `explain update ${table} set ${column} = ${column} where 1 = 0`,
      `explain delete from ${table} where 1 = 0`,
      `explain ${dialect.copyNothing(table)}`,
    ];
  });
}

/** Returns the counts of the fullest pipeline, and the parked keys of all pipelines. */
async function readUsage(
  transactions: Transactions,
  { letters, keys, owners }: Tables,
  pipelines: readonly string[],
): Promise<LetterUsage> {
  const rows = await transactions.rows(
    `select o.id, o.held, count(k.key_hash) as parked, coalesce(max(k.waiting), 0) as most
      from ${owners} o left join ${keys} k on k.pipeline = o.id and k.waiting > 0
      where o.pipeline_hash in (${pipelines.map(() => '?').join(', ')}) group by o.id, o.held`,
    pipelines.map((name) => hashOf(name)),
  );
  const held = { all: 0, ofKey: 0, keys: 0, oldest: null as number | null };
  for (const row of rows) {
    held.all = Math.max(held.all, integerOf(row, 'held'));
    held.ofKey = Math.max(held.ofKey, integerOf(row, 'most'));
    held.keys += integerOf(row, 'parked');
    // Uses the index on (pipeline, state, id). Ids increase in the order of parking.
    const [first] = await transactions.rows(
      `select parked_at from ${letters} where pipeline = ? and state = 'waiting' order by id limit 1`,
      [integerOf(row, 'id')],
    );
    if (first === undefined) continue;
    const age = (Date.now() - Date.parse(String(first['parked_at']))) / 1_000;
    held.oldest = Math.max(held.oldest ?? 0, age);
  }
  return held;
}
