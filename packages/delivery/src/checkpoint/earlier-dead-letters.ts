import type { DeadLetter, DeadLetterStore, LogRelation, Position } from '@strandline/core';
import { EARLIER_LOG, isLogPosition, precedesLog, repairOf, type Compare } from '../support/position.js';
import { pages } from '../support/pages.js';

/** Pages are small, because dead letters are read with their payloads. */
const PAGE = 100;

/** The dead letters in every state. `content` is as in `DeadLetterStoreClient.list`. */
export async function* deadLetterPages(
  store: DeadLetterStore,
  pipeline: string,
  signal: AbortSignal,
  { content = true } = {},
): AsyncGenerator<readonly DeadLetter[]> {
  const client = store.desk();
  try {
    yield* pages((after) => {
      signal.throwIfAborted();
      return client.list(pipeline, {}, { after, limit: PAGE, content });
    });
  } finally {
    await client.close();
  }
}

interface LogChange {
  readonly pipeline: string;
  readonly relation: LogRelation;
  readonly compare: Compare;
  readonly signal: AbortSignal;
  /** The plan of the repair that begins the new log. A position in it is of that log already. */
  readonly plan?: string | undefined;
}

/**
 * A key counts as parked from the position of its first dead letter. A position that the log no longer has may seem to lie
 * ahead, and the key's new events would then overtake its dead letters. These move in front of the log. Idempotent.
 *
 * @returns whether any has moved
 */
export async function moveEarlierDeadLetters(
  store: DeadLetterStore,
  { pipeline, relation, compare, signal, plan }: LogChange,
): Promise<boolean> {
  if (relation.kind === 'same' || store.reposition === undefined) return false;
  const isGone = (position: Position): boolean =>
    !precedesLog(position) &&
    (plan === undefined || repairOf(position)?.plan !== plan) &&
    (relation.kind === 'unrelated' || (isLogPosition(position) && compare(position, relation.at) > 0));
  let hasMoved = false;
  for await (const letters of deadLetterPages(store, pipeline, signal, { content: false })) {
    const ids = letters.filter(({ event }) => isGone(event.position)).map(({ id }) => id);
    if (ids.length === 0) continue;
    await store.reposition(pipeline, ids, EARLIER_LOG);
    hasMoved = true;
  }
  return hasMoved;
}
