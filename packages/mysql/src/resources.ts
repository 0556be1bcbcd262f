import {
  advise,
  compareIdentities,
  givingUp,
  question,
  strandline,
  type PipelineResource,
  type ResourcesRequest,
  type SourceResources,
} from '@strandline/core';
import { tableNameOf, type OutboxTable } from '@strandline/source-kit';
import { backquoteTable, mysqlErrorKind, mysqlValue, type MysqlClient } from '@strandline/sql';
import { readEntry } from './catalog/definitions.js';
import { findStartTables } from './catalog/own-database.js';
import { readFacts, readLogin } from './catalog/server.js';
import { databaseAnchor } from './catalog/source-tables.js';
import type { QualifiedName } from './catalog/sql-tokens.js';
import { MysqlSourceError } from './config/errors.js';
import { queryRows, withSession, type Connector } from './connection/connection.js';
import { lockHolder, lockName } from './connection/lock.js';

/**
 * The server retains nothing for a binlog reader, so the start record is the only resource. The outbox may have been
 * dropped.
 */
export function findResources(
  connector: Connector,
  outbox: OutboxTable | null,
  { pipeline, identities }: ResourcesRequest,
): Promise<SourceResources> {
  return withSession(connector, async (sql) => {
    const { server } = await readFacts(sql);
    const table = await nameOf(sql, outbox);
    const label = `${table.schema}.${table.name}`;
    const isSameLog: SourceResources['isSameLog'] = (identity) =>
      compareIdentities(identity, { source: 'mysql', server, table: label }, 'source', 'server', 'table') ===
      'same';
    const foreign = identities.find((identity) => !isSameLog(identity));
    if (foreign !== undefined) {
      throw new MysqlSourceError(
        'MYSQL_OFFSET_FOREIGN',
        `The saved offset belongs to ${String(foreign['table'])} on the server ${String(foreign['server'])}, and this is ${label} on ${server}. Nothing was removed.`,
        question(
          'Has this server or table replaced that one?',
          ['it is the wrong one', 'correct the connection.'],
          [
            'it has replaced that one',
            givingUp(
              advise`run ${strandline('offsets', 'reset')}, and repeat this command.`,
              'the undelivered events',
            ),
          ],
        ),
      );
    }
    const holder = await lockHolder(sql, lockName(label, pipeline));
    if (holder !== null) {
      throw new MysqlSourceError(
        'MYSQL_LOCK_HELD',
        `The pipeline ${pipeline} is owned by the connection ${String(holder)}. Nothing was removed.`,
        'Stop every process of the pipeline first.',
      );
    }
    const resources: PipelineResource[] = [];
    for (const starts of (await findStartTables(sql, table.schema)).existing)
      resources.push(...(await startRecord(connector, sql, starts, table, pipeline)));
    return { resources, isSameLog };
  });
}

/** As the catalog spells it, if the table still exists. */
async function nameOf(sql: MysqlClient, outbox: OutboxTable | null): Promise<QualifiedName> {
  const { database } = await readLogin(sql);
  if (outbox === null) return databaseAnchor(database);
  const { schema, name } = tableNameOf(outbox);
  const configured = { schema: schema ?? database, name };
  return (await readEntry(sql, configured)) ?? configured;
}

async function startRecord(
  connector: Connector,
  sql: MysqlClient,
  table: QualifiedName,
  outbox: QualifiedName,
  pipeline: string,
): Promise<PipelineResource[]> {
  const rows = `from ${backquoteTable(table)} where pipeline = ${mysqlValue(pipeline)} and outbox = ${mysqlValue(outbox.name)}`;
  if ((await queryRows(sql, `select 1 ${rows}`)).length === 0) return [];
  const remove = (): Promise<'removed' | 'denied'> =>
    withSession(connector, async (session) => {
      try {
        await session.run(`delete ${rows}`);
        await session.run('commit');
        return 'removed';
      } catch (error) {
        const kind = mysqlErrorKind(error);
        if (kind === 'privilege' || kind === 'read-only') return 'denied';
        throw error;
      }
    });
  return [{ name: `start record in ${table.schema}.${table.name}`, statement: `delete ${rows};`, remove }];
}
