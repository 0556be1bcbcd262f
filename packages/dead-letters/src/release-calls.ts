import type { DeadLetter, LetterResult } from '@strandline/core';
import { Coalescer } from './coalescer.js';
import type { OwnerWrites } from './owner-writes.js';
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

export function releaseCalls(transactions: Transactions, tables: Tables, writes: OwnerWrites): ReleaseCalls {
  return {
    read: new Coalescer(async (fence, requests) => {
      const pages = await readWaiting(transactions, tables, fence, requests);
      return (request): readonly DeadLetter[] => pages.get(request) ?? [];
    }),
    handled: new Coalescer(async (fence, requests) => {
      const result = await writes.run(fence, (session, owner) =>
        handled(session, tables, owner, requests.flat()),
      );
      return (): LetterResult => result;
    }),
    unpark: new Coalescer(async (fence, keys) => {
      const live = await writes.run(fence, (session, owner) => unpark(session, tables, owner, keys));
      return (key): boolean | 'fenced' => (live === 'fenced' ? live : live.has(key));
    }),
  };
}
