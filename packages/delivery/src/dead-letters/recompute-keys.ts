import {
  isUndeliverable,
  StrandlineError,
  type DeadLetter,
  type DeadLetterStore,
  type Logger,
  type OutboxEvent,
  type OutboxReader,
} from '@strandline/core';
import { firstRows } from '../support/current-rows.js';
import { storedAs, type PipelineConfig } from '../config/config.js';
import { errorFields } from '../support/error-fields.js';

const PAGE = 200;

export interface RecomputeRequest {
  readonly config: PipelineConfig;
  readonly store: DeadLetterStore;
  readonly log: Logger;
  readonly signal: AbortSignal;
}

interface RecomputedKey {
  readonly letter: DeadLetter;
  /** Null when its outbox row is gone or cannot be read. */
  readonly key: string | null;
}

/** Yields each waiting dead letter with the key that the present mapping gives its outbox row. */
export async function* recomputeKeys(request: RecomputeRequest): AsyncGenerator<RecomputedKey> {
  const { config, store, log, signal } = request;
  const unreadable = (error: unknown): null => {
    if (!(error instanceof StrandlineError) || error.transient) throw error;
    log.info({ err: errorFields(error) }, 'cannot read the outbox rows of dead letters');
    return null;
  };
  const outbox = await config.source.outbox({ pipeline: config.name, signal, log }).catch(unreadable);
  const client = store.desk();
  let reader: OutboxReader | null = outbox;
  try {
    for (let after: string | null = null; ;) {
      const page = await client.list(storedAs(config), { state: 'waiting' }, { after, limit: PAGE });
      if (page.length === 0) return;
      signal.throwIfAborted();
      const events = page.map(({ event }) => event);
      const rows = await firstRows(reader, events).catch(unreadable);
      if (rows === null) reader = null;
      for (const [index, letter] of page.slice(0, rows?.length).entries()) {
        after = letter.id;
        // An event without a key is ordered with no other.
        if (!letter.event.key.startsWith('unordered:'))
          yield { letter, key: keyOf(rows?.[index] ?? null, letter) };
      }
    }
  } finally {
    await Promise.all([client.close(), outbox?.close()]);
  }
}

/** An id may have been reused, after a truncation or in another table, so the payload must match too. */
function keyOf(row: OutboxEvent | null, { reason, event: stored }: DeadLetter): string | null {
  // Its payload is incomplete.
  if (reason === 'undeliverable') return row?.key ?? null;
  return row === null || isUndeliverable(row) || row.payloadText !== stored.payloadText ? null : row.key;
}
