import {
  databaseKinds,
  testDatabase,
  testMysqlDatabase,
  testSeed,
  type DatabaseKind,
} from '@strandline/test-kit';
import { deadLetters, type DeadLetterStore } from 'strandline';
import { historyStoreSuite, type HistoryBackend } from 'strandline/adapter';
import { expect } from 'vitest';
import { MemoryHistory } from '../kit/src/memory-history.js';
import { describeSuite } from './describe-suite.js';

function inMemory(): Promise<HistoryBackend> {
  const history = Object.assign(new MemoryHistory(), { erases: true });
  return Promise.resolve({ open: () => history.store(), [Symbol.asyncDispose]: () => Promise.resolve() });
}

async function tablesIn(kind: DatabaseKind): Promise<HistoryBackend> {
  const db = await (kind === 'postgres' ? testDatabase() : testMysqlDatabase(kind));
  const opened: DeadLetterStore[] = [];
  return {
    open() {
      const store = deadLetters({ [kind === 'postgres' ? 'postgres' : 'mysql']: { url: db.url } });
      opened.push(store);
      return store.history?.('required') ?? expect.unreachable();
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(opened.map((store) => store.close()));
      await db[Symbol.asyncDispose]();
    },
  };
}

// The twin searches all of its entries for each id, so its time grows with the square of the size.
describeSuite('memory as a history store', historyStoreSuite(inMemory, { entries: 600, seed: testSeed }));

// MariaDB runs the statements of MySQL, and `history-chunks` fills its table.
for (const kind of databaseKinds)
  describeSuite(
    `${kind} as a history store`,
    historyStoreSuite(() => tablesIn(kind), { seed: testSeed, ...(kind === 'mariadb' && { entries: 600 }) }),
  );
