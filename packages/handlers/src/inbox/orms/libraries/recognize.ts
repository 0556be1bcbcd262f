import type { InboxAdapter } from '../../common/adapter.js';
import { fieldsOf, offers } from '../../common/members.js';
import { DRIZZLE } from './drizzle.js';
import { KNEX } from './knex.js';
import { KYSELY } from './kysely.js';
import { MIKRO } from './mikro.js';
import { MYSQL2 } from './mysql2.js';
import type { Library, Orm } from './orm.js';
import { POSTGRES_JS } from './postgres-js.js';
import { PRISMA } from './prisma.js';
import { PRISMA_8 } from './prisma8.js';
import { SEQUELIZE } from './sequelize.js';
import { TYPEORM } from './typeorm.js';

/** The first that recognizes an object has it. */
export const ORMS: readonly Orm<never>[] = [
  PRISMA,
  PRISMA_8,
  MIKRO,
  TYPEORM,
  SEQUELIZE,
  KYSELY,
  KNEX,
  DRIZZLE,
  POSTGRES_JS,
  MYSQL2,
];

/** A transaction and its library. `tx` has the type that the library's module declares. */
export interface Recognized {
  readonly orm: Orm<never>;
  readonly tx: never;
}

/**
 * Null for an object that is neither an adapter nor an ORM's client.
 * @throws InboxError `INBOX_CONFIG`
 */
export function libraryOf(client: object): Library | null {
  // A mock of Prisma's client has every method.
  if (offers(client, 'transaction', 'runSql') && !PRISMA.isTransaction(fieldsOf(client)))
    return adapted(client as InboxAdapter<unknown>);
  for (const orm of ORMS) {
    const library = orm.open?.(fieldsOf(client)) ?? null;
    if (library !== null) return library as Library;
  }
  return null;
}

/** A copy, so that no other member of the user's object is taken for one of `Library`. */
function adapted(adapter: InboxAdapter<unknown>): Library {
  return {
    transaction: (work) => adapter.transaction(work),
    runSql: (tx, sql) => adapter.runSql(tx, sql),
    mayWriteAtCommit: true,
    writesAtCommit: adapter.writesAtCommit !== false,
    mayEndUnasked: true,
  };
}

export function recognize(tx: unknown): Recognized | null {
  try {
    const orm = ORMS.find((each) => each.isTransaction(fieldsOf(tx)));
    return orm === undefined ? null : { orm, tx: tx as never };
  } catch {
    // An adapter's proxy may refuse unknown members.
    return null;
  }
}

/** Also looks into an adapter's own object, such as `{ connection, pending }`. */
export function recognizeAll(tx: unknown): Recognized[] {
  const own = recognize(tx);
  if (own !== null) return [own];
  const members = Object.values(Object.getOwnPropertyDescriptors(fieldsOf(tx)));
  return members.flatMap(({ value }) => recognize(value) ?? []);
}
