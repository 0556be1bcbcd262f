import {
  rowBytes,
  type DeadLetter,
  type DeadLetterFence,
  type DeadLetterResult,
  type Failure,
} from '@strandline/core';
import { LIST } from '../database/chunks.js';
import { Coalescer, type Coalesced } from './coalescer.js';
import type { SqlSession } from '../database/dialect.js';
import { saveFailures, type FailureRequest } from './save-failures.js';
import { toFailureColumns } from './letter-rows.js';
import type { Owner } from './owner-row.js';
import type { OwnerWrites } from './owner-writes.js';
import { readWaiting, type KeyPage } from './pages.js';
import { park, type ParkRequest } from './park.js';
import { handled, unpark, type HandledRequest } from './release.js';
import type { Tables } from './tables.js';
import type { Transactions } from '../database/transactions.js';

/** Rows that concurrent calls write in one transaction. Operators and checkpoints wait for it. */
const TRANSACTION_ROWS = 1_000;
/** Keys that share one page of dead letters. */
const READ_KEYS = 400;

/** The calls that the owner makes for individual keys. Concurrent ones share their statements and transaction. */
export interface KeyCalls {
  readonly park: Coalesced<ParkRequest, DeadLetterResult>;
  readonly read: Coalesced<KeyPage, readonly DeadLetter[]>;
  readonly readWithoutContent: KeyCalls['read'];
  readonly handled: Coalesced<HandledRequest, DeadLetterResult>;
  readonly failed: Coalesced<FailureRequest, DeadLetterResult>;
  readonly unpark: Coalesced<string, boolean | 'fenced'>;
}

type Write<Request, Result> = (
  session: SqlSession,
  tables: Tables,
  owner: Owner,
  requests: readonly Request[],
) => Promise<readonly Result[]>;

export function keyCalls(transactions: Transactions, tables: Tables, writes: OwnerWrites): KeyCalls {
  const coalescer = new Coalescer();
  const fenced =
    <Request, Result>(write: Write<Request, Result>, { settles = false } = {}) =>
    async (fence: DeadLetterFence, requests: readonly Request[]): Promise<readonly (Result | 'fenced')[]> => {
      const results = await writes.run(
        fence,
        (session, owner) => write(session, tables, owner, requests),
        settles,
      );
      return results === 'fenced' ? requests.map(() => results) : results;
    };
  const reading = (hasContent: boolean): KeyCalls['read'] =>
    coalescer.coalesce({
      maxRows: READ_KEYS,
      keysOf: ({ key }) => [key],
      serve: (fence, requests: readonly KeyPage[]) =>
        readWaiting(transactions, tables, fence, requests, hasContent),
    });
  return {
    park: coalescer.coalesce({
      maxRows: TRANSACTION_ROWS,
      keysOf: ({ key, letters }) => [key, ...letters.slice(1).map(() => key)],
      bytesOf: ({ letters }) =>
        letters.reduce((sum, { event, failure }) => sum + event.bytes + bytesOf(failure), 0),
      serve: fenced(park),
    }),
    read: reading(true),
    readWithoutContent: reading(false),
    handled: coalescer.coalesce({
      maxRows: TRANSACTION_ROWS,
      keysOf: ({ letters }) => letters.map(({ event }) => event.key),
      serve: fenced(handled, { settles: true }),
    }),
    failed: coalescer.coalesce({
      maxRows: TRANSACTION_ROWS,
      keysOf: ({ letter }) => [letter.event.key],
      bytesOf: ({ failure }) => bytesOf(failure),
      serve: fenced(saveFailures),
    }),
    unpark: coalescer.coalesce({ maxRows: LIST, keysOf: (key) => [key], serve: fenced(unpark) }),
  };
}

function bytesOf(failure: Failure | null): number {
  return rowBytes(toFailureColumns(failure));
}
