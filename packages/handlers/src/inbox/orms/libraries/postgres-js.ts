import { offers } from '../../common/members.js';
import type { Orm } from './orm.js';

/** It has no `watchUse`, because its transaction is a tag function, whose calls cannot be observed. */
export const POSTGRES_JS: Orm<{ unsafe(text: string): object }> = {
  package: 'postgres',
  tested: ['4.0.0', '4.4.0'],
  privateMembers: {
    canceller: 'The library does not tell its version, but only the queries of version 3 have this.',
  },
  isTransaction: (tx) => typeof tx === 'function' && offers(tx, 'typed', 'unsafe'),
  // A query is not sent until it is awaited.
  isPostgresJs3: (sql) => 'canceller' in sql.unsafe(''),
};
