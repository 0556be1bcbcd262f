import type { IdentifiedDatabase } from '@strandline/core';
import { mappingsOf, tableNameOf, TablePattern } from '@strandline/source-kit';
import { DATABASE_PLACE, MYSQL_START_TIME, type MysqlClient } from '@strandline/sql';
import { listMatching } from '../catalog/definitions.js';
import { readFacts, readLogin } from '../catalog/server.js';
import { databaseAnchor } from '../catalog/source-tables.js';
import type { MysqlConfig } from '../config/config.js';
import { isTransient } from '../connection/connect-errors.js';
import { queryRows } from '../connection/connection.js';
import { StartRecord } from './start-record.js';
import { sharesHistory, isHidden } from './whose-offset.js';

type InSession = <T>(operation: (sql: MysqlClient) => Promise<T>) => Promise<T>;

/** `SourceDatabase.identify`. The database is that of the outbox, like the lock, even if the URL names another. */
export async function identifyDatabase(
  config: MysqlConfig,
  inSession: InSession,
): Promise<IdentifiedDatabase> {
  const { outbox } = config;
  const { facts, login, row, runningServer } = await inSession(async (sql) => ({
    facts: await readFacts(sql),
    login: await readLogin(sql),
    row: (
      await queryRows(
        sql,
        `select ${DATABASE_PLACE.mysql} as place /*M! , @@gtid_binlog_state as gtids */ /*!50700 , @@global.gtid_executed as gtids */`,
      )
    )[0],
    runningServer: await readRunningServer(sql),
  }));
  const place = row?.['place'] ?? '';
  const folded = (text: string): string => (login.ignoresCase ? text.toLowerCase() : text);
  const name = folded((outbox && tableNameOf(outbox).schema) ?? login.database);
  const cluster = {
    source: 'mysql',
    flavour: facts.flavour,
    server: facts.server,
    ...(facts.galera && facts.galera.cluster !== '' && { galera: facts.galera.cluster }),
    gtids: row?.['gtids'] ?? '',
  };
  return {
    runningServer,
    seed: { identity: { ...cluster, table: `${name}.*`, urlDatabase: login.database }, watermark: '' },
    name,
    place,
    user: login.user,
    // Two MariaDB servers can have the same id.
    server: `${facts.server} ${place.slice(0, place.length - login.database.length).trim()}`,
    async relate(saved) {
      const { source, server, table = '' } = saved.identity;
      if (source !== 'mysql') return 'other';
      const hasName = folded(table).startsWith(`${name}.`);
      if (hasName && server === facts.server) return 'same';
      return inSession(async (sql) => {
        const isThisServer = await sharesHistory(sql, await readFacts(sql), saved);
        if (hasName) return isThisServer ? 'same' : 'former';
        // A database is renamed by moving its tables, which leaves the SQL store behind.
        return isThisServer && (await isGone(sql, new TablePattern(table, ''))) ? 'former' : 'other';
      });
    },
    hasOwnOutbox: async () => {
      const read = mappingsOf(config).map(
        ({ table }) => new TablePattern(table, login.database, login.ignoresCase),
      );
      // The migrations of tenants often give the main database an outbox too.
      const own = read
        .filter(({ schema }) => schema !== null)
        .map((pattern) => pattern.inSchema(login.database));
      if (own.length === 0) return false;
      const listed = await inSession((sql) =>
        listMatching(
          sql,
          own.map(({ like }) => like),
        ),
      );
      const isIn = (patterns: TablePattern[], table: (typeof listed)[number]): boolean =>
        patterns.some((one) => one.matches(table));
      return listed.some((table) => isIn(own, table) && !isIn(read, table));
    },
    showsStart: async (pipeline) =>
      name !== '' &&
      inSession(async (sql) => {
        const anchor = outbox === null ? databaseAnchor(name) : { ...tableNameOf(outbox), schema: name };
        return (await (await StartRecord.find(sql, anchor, pipeline)).startedAt()) !== null;
      }),
  };
}

/** `IdentifiedDatabase.runningServer`. A copy in a container can have its original's host name, port and ids, but starts at another time. */
export async function readRunningServer(sql: MysqlClient): Promise<string> {
  const [row] = await queryRows(sql, `select (${MYSQL_START_TIME}) as started`).catch((error: unknown) => {
    if (isTransient(error)) throw error;
    // A server that is only compatible with MySQL may refuse the query.
    return [];
  });
  return `${sql.session.server} ${row?.['started'] ?? ''}`.trim();
}

async function isGone(sql: MysqlClient, outbox: TablePattern): Promise<boolean> {
  const isListed = (await listMatching(sql, [outbox.like])).some((table) => outbox.matches(table));
  return !isListed && !(await isHidden(sql, outbox));
}
