import type { Hazard } from '@strandline/core';
import { backquoteTable, errnoOf, ownDatabaseOf } from '@strandline/sql';
import { unprotected, type Library } from './libraries/orm.js';
import { recognizeAll } from './libraries/recognize.js';
import { literal } from '../statements/mysql-send.js';
import { MYSQL_TABLE } from '../statements/mysql-table.js';
import { configuredDatabase, mysql2Finder } from './libraries/mysql2.js';
import type { OrmDialect } from './dialect.js';
import { canHoldCommit } from './held-ending.js';
import { HeldSession, TwoStepSession } from './mysql-commits.js';
import { COMMIT_AND_CHAIN, MysqlSession, type MysqlOrm } from './mysql-session.js';
import type { OrmTransaction, OrmTransactions } from './transactions.js';
import type { Sql } from '../common/sql.js';

const IN_TRANSACTION = 1568;

const TWO_STEPS =
  'so on MySQL it commits in two steps. A failure or crash between them stops the event with INBOX_ENDED.';
const OR_DECLARE =
  'Or, if the adapter writes nothing between the end of work() and its COMMIT, add writesAtCommit: false to it.';

function twoSteps(tx: unknown): Hazard {
  const [known, another] = recognizeAll(tx);
  if (known !== undefined && another === undefined)
    return unprotected(known.orm, `The inbox cannot find the call with which this ORM commits, ${TWO_STEPS}`);
  return {
    problem: `The inbox does not recognize this adapter's transaction, ${TWO_STEPS}`,
    remedy:
      "To commit in one, pass the ORM's transaction or the driver's connection to work(), or an object that has it as a property.",
  };
}

export function isInMysqlTransaction(sql: Sql): Promise<boolean> {
  return sql('SET TRANSACTION READ WRITE').then(
    () => false,
    (error: unknown) => {
      if (errnoOf(error) === IN_TRANSACTION) return true;
      throw error;
    },
  );
}

/** @param trial a transaction of the library, which this may commit */
export async function ormMysql<Tx>(
  trial: OrmTransaction<Tx>,
  library: Library<Tx>,
  transactions: OrmTransactions<Tx>,
): Promise<OrmDialect> {
  // MariaDB has the standard name from 11.1.
  const hasName = (await trial.sql("SHOW VARIABLES LIKE 'transaction_read_only'")).length > 0;
  const orm: MysqlOrm = {
    readOnly: hasName ? 'transaction_read_only' : 'tx_read_only',
    newestIds: new Map(),
    mayEndUnasked: library.mayEndUnasked === true,
    findConnection: mysql2Finder(),
    begin: () => transactions.begin(),
  };
  let Session = MysqlSession;
  let hazard: Hazard | undefined;
  if (library.mayWriteAtCommit === true) {
    // A held COMMIT is right whatever the adapter declares.
    if (await canHoldCommit(trial, orm.findConnection, isInMysqlTransaction)) {
      Session = HeldSession;
      transactions.observeStarts(trial.tx);
    } else if (library.writesAtCommit !== false) {
      Session = TwoStepSession;
      const { problem, remedy } = twoSteps(trial.tx);
      hazard = { problem, remedy: library.writesAtCommit === true ? `${remedy} ${OR_DECLARE}` : remedy };
    }
  }
  return {
    kind: 'mysql',
    table: MYSQL_TABLE,
    hazard,
    chainsRecords: false,

    async tryChain({ sql, count }) {
      if ((await count('DO 0')) !== 0) return false;
      await sql(COMMIT_AND_CHAIN);
      return isInMysqlTransaction(sql);
    },

    async schemas(sql, { schema, name }) {
      const [[current = '', login = ''] = []] = await sql('SELECT DATABASE() AS db, CURRENT_USER() AS login');
      const exists = async (where: string): Promise<boolean> =>
        (await sql(`SELECT 1 AS found FROM information_schema.${where}`)).length > 0;
      const hasTable = (within: string): Promise<boolean> =>
        exists(`TABLES WHERE TABLE_SCHEMA = ${literal(within)} AND TABLE_NAME = ${literal(name)}`);
      // After USE, the current database is a tenant's. A table that is created there would lack the records of the first one.
      const isFound =
        schema !== null || (await hasTable(current)) || (await hasTable(ownDatabaseOf(current)));
      const database = isFound ? current : (await configuredDatabase(sql)) || current;
      const target = schema ?? ownDatabaseOf(database);
      const at = login.lastIndexOf('@');
      return {
        visible: (await hasTable(database)) ? database : null,
        target,
        targetExists: await exists(`SCHEMATA WHERE SCHEMA_NAME = ${literal(target)}`),
        targetHasTable: await hasTable(target),
        user: `'${login.slice(0, at)}'@'${login.slice(at + 1)}'`,
      };
    },

    move: (from, to) => `RENAME TABLE ${backquoteTable(from)} TO ${backquoteTable(to)}`,

    session: (transaction, table) => new Session(transaction, table, orm),
  };
}
