import type { DeadLetter, LetterResult } from '@strandline/core';
import { Coalescer } from './coalescer.js';
import { fencedOwner } from './owner-row.js';
import { readWaiting, type KeyPage } from './pages.js';
import { handled, unpark } from './release.js';
import type { Tables } from './tables.js';
import type { Transactions } from './transactions.js';

/** The three calls that every released key makes. Concurrent ones share their statements and transaction. */
export interface ReleaseCalls {
  readonly read: Coalescer<KeyPage, readonly DeadLetter[]>;
  readonly handled: Coalescer<readonly DeadLetter[], LetterResult>;
  readonly unpark: Coalescer<string, boolean | 'fenced'>;
}

export function releaseCalls(transactions: Transactions, tables: Tables): ReleaseCalls {
  return {
    read: new Coalescer(async (fence, requests) => {
      const pages = await readWaiting(transactions, tables, fence, requests);
      return (request): readonly DeadLetter[] => pages.get(request) ?? [];
    }),
    handled: new Coalescer((fence, requests) =>
      transactions.run(async (session) => {
        const owner = await fencedOwner(session, tables, fence);
        const result = owner === 'fenced' ? owner : await handled(session, tables, owner, requests.flat());
        return () => result;
      }),
    ),
    unpark: new Coalescer((fence, keys) =>
      transactions.run(async (session) => {
        const owner = await fencedOwner(session, tables, fence);
        const live = owner === 'fenced' ? null : await unpark(session, tables, owner, keys);
        return (key) => live?.has(key) ?? 'fenced';
      }),
    ),
  };
}
