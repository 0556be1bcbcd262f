import type { LogRecovery, Offset } from '@strandline/core';
import { startGalera, withConnection, type MysqlServer } from '@strandline/servers';
import { waitUntil } from '@strandline/test-kit';
import { beforeAll, expect } from 'vitest';
import type { InitProject } from './mysql-init-project.js';

type Settings = Readonly<Record<string, string>>;

/** Two nodes for the tests of a group, which run one after another. */
export function twoNodes(first: Settings, second: Settings): { a: MysqlServer; b: MysqlServer } {
  const nodes = {} as { a: MysqlServer; b: MysqlServer };
  beforeAll(async () => {
    const cluster = await startGalera([first, second]);
    Object.assign(nodes, { a: cluster.nodes[0], b: cluster.nodes[1] });
    return () => cluster[Symbol.asyncDispose]();
  }, 300_000);
  return nodes;
}

/** Galera does not replicate the rows of a MEMORY table, so they take GTIDs on this node only. */
export function logLocally(node: MysqlServer, transactions: number): Promise<void> {
  return withConnection(node.url, async (connection) => {
    await connection.query('create database if not exists scratch');
    await connection.query('create table if not exists scratch.sessions (n int) engine = memory');
    for (let n = 0; n < transactions; n += 1)
      await connection.query('insert into scratch.sessions values (1)');
  });
}

/** Resolves when the node has applied everything that the cluster has committed. */
export async function applied(node: Pick<MysqlServer, 'url'>): Promise<void> {
  await withConnection(node.url, async (connection) => {
    await connection.query('set wsrep_sync_wait = 1');
    await connection.query('select count(*) from mysql.db');
  });
}

/** The node applies nothing until a session waits for it to catch up, or to record its new server. Then `meanwhile` is awaited. */
export function whileLagging(node: MysqlServer, meanwhile: () => Promise<unknown>): Promise<void> {
  return withConnection(node.url, async (connection) => {
    await connection.query('flush tables with read lock');
    const work = meanwhile();
    const isAwaited = waitUntil('a session waits for the node', async () => {
      const [rows] = await connection.query(
        "select 1 from information_schema.processlist where info = 'select 1' or info like 'insert into%strandline_id_lists%'",
      );
      return Array.isArray(rows) && rows.length > 0;
    });
    await Promise.race([isAwaited, work.then(() => isAwaited)]);
    await connection.query('unlock tables');
    await work;
  });
}

export async function savedOffset(app: InitProject): Promise<Offset> {
  return (await app.offset()) ?? expect.fail('There is no offset.');
}

/** Of the config's own copy of Strandline, which recognizes that copy's errors. */
export async function recovery(app: InitProject): Promise<LogRecovery> {
  return (
    (await (await app.define()).source.recovery?.(app.request)) ?? expect.fail('The source has no recovery.')
  );
}
