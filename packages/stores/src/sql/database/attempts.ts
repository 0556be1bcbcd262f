import type { SqlErrorKind } from '@strandline/sql';
import type { SqlSession } from './dialect.js';
import { LettersError } from './errors.js';
import { isUnavailable } from './failures.js';
import { createSchema, pendingStatements } from './migrate.js';
import { tableName, type Namespace, type TableGroup } from './table-group.js';
import type { Transactions } from './transactions.js';

/** Why the server accepts no writes from this user; null if it does. */
export async function tryWriting(transactions: Transactions, { dialect }: Namespace): Promise<string | null> {
  try {
    await transactions.run(() => Promise.resolve());
    return null;
  } catch (error) {
    const cause = error instanceof LettersError ? error.cause : null;
    if (cause instanceof Error && dialect.errorKind(cause) === 'read-only') return cause.message;
    throw error;
  }
}

/** Why this user cannot create the group's missing tables and then use them; null if it can. Creates nothing. */
export function tryCreating(
  transactions: Transactions,
  namespace: Namespace,
  group: TableGroup,
): Promise<string | null> {
  const { dialect } = namespace;
  const attempt = dialect.kind === 'postgres' ? createAndRollBack : prepareOnly;
  return transactions.run(async (session) => {
    const statements = await pendingStatements(session, namespace, group);
    return attempt(session, statements, namespace, group);
  });
}

async function createAndRollBack(
  session: SqlSession,
  statements: readonly string[],
  namespace: Namespace,
  { lock }: TableGroup,
): Promise<string | null> {
  // A migration holds this lock, so another process is creating the tables right now.
  const { rows } = await session.run('select pg_try_advisory_xact_lock(hashtext(?)) as locked', [lock]);
  if (rows[0]?.['locked'] !== true) return null;
  await session.run('savepoint attempt');
  let refusal: string | null = null;
  try {
    if (namespace.createsSchema === true) await createSchema(session, namespace);
    await session.run(statements.join(';\n'));
  } catch (error) {
    refusal = refusalOf(error, namespace.dialect.errorKind(error), []);
  }
  await session.run('rollback to savepoint attempt');
  return refusal;
}

/**
 * DDL cannot be rolled back on MySQL, but PREPARE checks its privileges. Those on a table can be granted before it
 * exists, and the server checks them before it looks for the table.
 */
async function prepareOnly(
  session: SqlSession,
  statements: readonly string[],
  namespace: Namespace,
  { tables }: TableGroup,
): Promise<string | null> {
  const uses = tables
    .map(({ name }) => tableName(namespace, name))
    .flatMap((table) => [
      `select 1 from ${table}`,
      `insert into ${table} values ()`,
      `update ${table} set version = 0`,
      `delete from ${table}`,
    ]);
  for (const statement of [...statements, ...uses]) {
    try {
      await session.run('prepare strandline_attempt from ?', [statement]);
    } catch (error) {
      const refusal = refusalOf(error, namespace.dialect.errorKind(error), ['table-missing', 'columns']);
      if (refusal !== null) return refusal;
    }
  }
  return null;
}

/** The server's reason for refusing a statement; null for an expected error. Rethrows if the server gave no verdict. */
function refusalOf(error: unknown, kind: SqlErrorKind, expected: readonly SqlErrorKind[]): string | null {
  if (expected.includes(kind)) return null;
  if (!(error instanceof Error) || isUnavailable(kind)) throw error;
  return error.message;
}
