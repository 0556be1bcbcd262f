import {
  isReusableId,
  isUndeliverable,
  keyChecksumOf,
  keyStampOf,
  UNDELIVERABLE_CHECKSUM,
  type KeyMapping,
  type OutboxEvent,
  type RecordedId,
  type RememberedId,
} from '@strandline/core';
import { matchRow, matchByKey } from '@strandline/delivery';
import { readKeyFilter, type KeyFilter, type ListAddress } from './expired-keys.js';
import { HistoryNotes } from './notes.js';

type Address = Omit<ListAddress, 'lists'> & { readonly lists: ListAddress['lists'] | undefined };

/**
 * Tells the row of an expired event from a new row that has taken its id, by the checksums of its content and its key.
 *
 * The key cannot always be compared. An id that expired before 0.6.0 has no checksum of its key, and after a change of
 * the key mapping the stored checksum is useless. A row with the same content then counts as the old row, so that no
 * repair repeats it.
 *
 * The list of expired keys can still show that ids were reused. If only events of the keys a, b and c have expired, and
 * row 1 now has the key v, that row is new. Row 2 may then be new too, even if it has the key a.
 */
export class RowMatcher {
  /** Whether `lookForReuse` has found a row whose key has had no event expire. */
  hasFoundReuse = false;
  readonly #address: Address;
  readonly #rules: Readonly<Record<'keysChangedAt' | 'contentsChangedAt', string>>;
  #mayHaveExpired: KeyFilter | undefined;

  static async read(address: Address, mapping: KeyMapping | undefined): Promise<RowMatcher> {
    return new RowMatcher(address, await HistoryNotes.read(address.lists, address.pipeline), mapping);
  }

  /** @param mapping the mapping by which the rows are read */
  constructor(address: Address, notes: HistoryNotes, mapping: KeyMapping | undefined) {
    this.#address = address;
    this.#rules = { keysChangedAt: notes.keysChangedAt, contentsChangedAt: notes.contentsChangedAt(mapping) };
  }

  /** False if the row is not the recorded one, or was updated. An inconclusive comparison counts as a match. */
  matches({ checksum, stamp }: RememberedId, row: OutboxEvent): boolean {
    return matchRow({ checksum, stamp }, row, this.#rules) !== 'other';
  }

  matchesKey(record: RememberedId, { key }: OutboxEvent): boolean {
    return matchByKey(record, key, this.#rules) !== 'other';
  }

  /** Whether a new row of another key would match the record. */
  lacksKey({ id, stamp }: RememberedId): boolean {
    return matchByKey({ stamp }, '', this.#rules) === 'unknown' && isReusableId(id);
  }

  /** Takes an expired id with its present row, and returns `hasFoundReuse`. */
  async lookForReuse(record: RememberedId, row: OutboxEvent): Promise<boolean> {
    const { lists } = this.#address;
    if (this.hasFoundReuse || lists === undefined || !this.lacksKey(record)) return this.hasFoundReuse;
    // The list has no unordered keys, and an undeliverable row may have got its key since.
    if (record.checksum === UNDELIVERABLE_CHECKSUM || isUndeliverable(row) || keyChecksumOf(row.key) === 0)
      return false;
    if (this.#mayHaveExpired?.(row.key) === true) return false;
    // The id may have expired since the list was last read.
    this.#mayHaveExpired = await readKeyFilter({ ...this.#address, lists });
    return (this.hasFoundReuse = !this.#mayHaveExpired(row.key));
  }
}

/** The latest expired event with an id, from a look-up with `entries`. */
export function expiredRecordOf(id: string, recorded: RecordedId | undefined): RememberedId {
  return { id, checksum: recorded?.expiredChecksum ?? null, stamp: recorded?.expiredStamp };
}

/** The entries of an id as they will be remembered, and its expired event if it has one. */
export function recordsOfId(id: string, recorded: RecordedId): readonly RememberedId[] {
  const records = (recorded.entries ?? []).map(({ key, transaction, checksum }) => ({
    id,
    checksum,
    stamp: keyStampOf({ key, transaction }),
  }));
  const expired = expiredRecordOf(id, recorded);
  return records.length > 0 && expired.checksum === null ? records : [...records, expired];
}
