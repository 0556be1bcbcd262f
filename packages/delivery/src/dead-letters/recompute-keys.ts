import {
  isUndeliverable,
  StrandlineError,
  type DeadLetter,
  type DeadLetterStore,
  type Logger,
  type OutboxEvent,
  type OutboxReader,
} from '@strandline/core';
import { storedAs, type PipelineConfig } from '../config/config.js';
import { errorFields } from '../support/error-fields.js';
import { pages } from '../support/pages.js';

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
  const outbox = await config.source.outbox?.({ pipeline: config.name, signal, log }).catch(unreadable);
  const client = store.desk();
  let reader: OutboxReader | null = outbox ?? null;
  try {
    for await (const page of pages((after) =>
      client.list(storedAs(config), { state: 'waiting' }, { after, limit: PAGE }),
    )) {
      signal.throwIfAborted();
      const rows = (await reader?.read(page.map(({ event }) => event)).catch(unreadable)) ?? null;
      if (rows === null) reader = null;
      for (const [index, letter] of page.entries()) {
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
