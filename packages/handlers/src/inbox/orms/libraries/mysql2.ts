import { randomUUID } from 'node:crypto';
import nodeModule from 'node:module';
import { beforeCall } from '../../common/before-call.js';
import { ignore } from '../../common/database.js';
import { fieldsOf, offers } from '../../common/members.js';
import type { Sql } from '../../common/sql.js';
import { UNKNOWN, watchSocket } from '../../common/use-watch.js';
import type { Orm } from './orm.js';
import { BY_NAME, BY_QUERY, endingOf, type Ending, type Site } from './site.js';

/** An adapter's connection of mysql2/promise. That of the driver mariadb has the same methods. */
export const MYSQL2: Orm = {
  package: 'mysql2',
  tested: ['3.24.6', '3.27.0'],
  privateMembers: {
    'lib/connection.js': "Its class shows which connection an adapter's closure has.",
    stream: "The connection's socket shows whether an effect has sent anything.",
  },
  isTransaction: (tx) => offers(tx, 'beginTransaction', 'changeUser'),
  siteOf: (owner) => ({ owner, methods: { ...BY_NAME, ...BY_QUERY, execute: endingOf } }),
  watchUse: (tx) => (offers(tx, 'release') ? watchSocket(tx) : UNKNOWN),
};

/*
 * An adapter may keep its mysql2 connection in a closure, as in `work({ query: (sql) => connection.query(sql) })`. The inbox needs
 * that connection to hold the COMMIT. So it sends a statement through the adapter, and looks which connection gets it.
 *
 * The driver's methods are wrapped only for that synchronous call. If the statement reaches them later, or the driver is bundled,
 * nothing is found, and the inbox warns that it commits in two steps.
 */

/** The file of the class `Connection`, which both entry points of the package load. */
const CONNECTION_FILE = /[\\/]mysql2[\\/]lib[\\/]connection\.js$/;
const METHODS = ['query', 'execute'];
const NOTHING = 'DO 0';

/** Finds the connection of a transaction. It costs a round trip. */
export type FindConnection = (sql: Sql) => Site | null;

export function mysql2Finder(): FindConnection {
  let prototypes: readonly object[] | undefined;
  return (sql) => {
    prototypes ??= loadedPrototypes();
    const found = new Set<unknown>();
    const listener = (_args: readonly unknown[], connection: unknown): null => {
      found.add(connection);
      return null;
    };
    const removals = prototypes.flatMap((owner) => METHODS.map((name) => beforeCall(owner, name, listener)));
    try {
      // If the connection is broken, the next statement fails too.
      sql(NOTHING).catch(ignore);
    } finally {
      for (const remove of removals) remove();
    }
    // Of two connections, either could be the transaction's.
    return found.size === 1 ? driverSite([...found][0] as object) : null;
  };
}

/** The database with which the ORM's connections begin, which no statement tells. Empty if its driver is not mysql2. */
export async function configuredDatabase(sql: Sql): Promise<string> {
  // The application's statements pass meanwhile, perhaps to other servers.
  const marked = `SELECT '${randomUUID()}' AS mark`;
  let database: unknown;
  const listener = ([statement]: readonly unknown[], connection: unknown): null => {
    if (String(fieldsOf(statement)['sql'] ?? statement).includes(marked))
      database = fieldsOf(fieldsOf(connection)['config'])['database'];
    return null;
  };
  const removals = loadedPrototypes().flatMap((owner) =>
    METHODS.map((name) => beforeCall(owner, name, listener)),
  );
  try {
    await sql(marked);
  } finally {
    for (const remove of removals) remove();
  }
  return typeof database === 'string' ? database : '';
}

/** A query without a callback returns an emitter, and cannot be made to wait. */
function driverSite(owner: object): Site {
  const query = (...args: unknown[]): Ending | null =>
    typeof args.at(-1) === 'function' ? endingOf(args[0]) : null;
  return { owner, methods: { ...BY_NAME, ...BY_QUERY, query, execute: query } };
}

/** Of every copy of mysql2, because the application may have its own. All paths share the cache, and a bundle may lack `import.meta`. */
function loadedPrototypes(): object[] {
  return Object.entries(nodeModule.createRequire(process.execPath).cache).flatMap(([file, loaded]) =>
    CONNECTION_FILE.test(file) ? (ownerOfQuery(Reflect.get(Object(loaded?.exports), 'prototype')) ?? []) : [],
  );
}

/** Newer releases have the methods in a base class. */
function ownerOfQuery(prototype: unknown): object | null {
  if (typeof prototype !== 'object' || prototype === null) return null;
  return Object.hasOwn(prototype, 'query') ? prototype : ownerOfQuery(Object.getPrototypeOf(prototype));
}
