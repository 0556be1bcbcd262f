import {
  UNDELIVERABLE_CHECKSUM,
  type DeadLetter,
  type OutboxEvent,
  type RecordedEntry,
} from '@strandline/core';
import { isLogPosition, UNKNOWN_KEY, type PipelineConfig } from '@strandline/delivery';
import { checksumOf, hasChecksum } from '../history/entries.js';
import { nameOf } from './skipped-live.js';

type Stored = Pick<RecordedEntry, 'position' | 'transaction' | 'checksum'>;

/**
 * The events that an operator has discarded. The history marks each before its dead letter is deleted.
 *
 * A mark has only the id and the key, which a new row can have too once a failover has lost the discarded one. If the history
 * has two such events, the mark counts for neither, because leaving out the wrong one would lose it.
 */
export class DiscardedEvents {
  readonly #config: PipelineConfig;
  /** By name, and then by the id of the dead letter. */
  readonly #letters = new Map<string, Map<string, Stored>>();

  constructor(config: PipelineConfig) {
    this.#config = config;
  }

  add({ id, reason, event }: DeadLetter): void {
    const { position, transaction } = event;
    const checksum = reason === 'undeliverable' ? UNDELIVERABLE_CHECKSUM : checksumOf(event);
    const letters = this.#letters.get(nameOf(event)) ?? new Map<string, Stored>();
    this.#letters.set(nameOf(event), letters.set(id, { position, transaction, checksum }));
  }

  async without(events: readonly OutboxEvent[]): Promise<readonly OutboxEvent[]> {
    const { history, name } = this.#config;
    // A row may have been corrected after it was discarded without a key.
    const asked = events.flatMap((event) =>
      [event.key, UNKNOWN_KEY].map((key) => ({ id: event.id, key, event })),
    );
    const marks = events.length === 0 ? [] : ((await history?.store.discarded(name, asked)) ?? []);
    const ids = marks.map(({ id }) => id);
    const recorded = ids.length === 0 ? undefined : await history?.store.lookUp(name, ids, { entries: true });
    const marked = marks.filter(
      ({ id, key, event }) =>
        recorded?.get(id)?.entries?.some((one) => one.key === key && isAnother(one, event)) !== true,
    );
    const stored = (this.#letters.size === 0 ? [] : asked).filter((one) =>
      [...(this.#letters.get(nameOf(one))?.values() ?? [])].some((letter) => !isAnother(letter, one.event)),
    );
    const discarded = new Set([...marked, ...stored].map(({ event }) => event));
    return events.filter((event) => !discarded.has(event));
  }
}

/** Both the time and the content must differ: a row can be read again from the table, or be corrected. An undeliverable one has only its time. */
function isAnother({ position, transaction, checksum }: Stored, event: OutboxEvent): boolean {
  if (
    transaction === undefined ||
    Date.parse(transaction.commitTime) === Date.parse(event.transaction.commitTime)
  )
    return false;
  if (isLogPosition(position) && isLogPosition(event.position) && checksum === UNDELIVERABLE_CHECKSUM)
    return true;
  return checksum !== undefined && !hasChecksum(event, checksum);
}
