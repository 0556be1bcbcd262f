import type { Logger } from '@strandline/core';
import { shortKey } from '@strandline/pipeline';

/** A change that was requested through this process. It contains no payload. */
export interface AuditEntry {
  /** ISO 8601 UTC. */
  readonly at: string;
  /** Such as `key.park` or `letters.discard`. */
  readonly action: string;
  readonly pipeline: string;
  /** The operator's unverified name, and the client's IP address. */
  readonly by: string;
  readonly from: string;
  /** The arguments of the request, such as a key, filter or name. */
  readonly about: Readonly<Record<string, unknown>>;
  /** `done`, or the code of the error. */
  readonly outcome: string;
}

/** The number of entries kept in memory. The process log has all of them. */
const MAX_ENTRIES = 1_000;
/** Strings are truncated in memory: a field may have 65,536 characters, which is too much for 1,000 entries. */
const MAX_STRING_LENGTH = 1_024;
const MAX_ITEMS = 100;

/** Writes each requested change to the process log, and keeps the most recent ones in memory. */
export class AuditLog {
  readonly #last: AuditEntry[] = [];

  /** @param log receives the entry untruncated */
  add(entry: AuditEntry, log: Logger): void {
    this.#last.push({ ...entry, about: shortened(entry.about) as AuditEntry['about'] });
    if (this.#last.length > MAX_ENTRIES) this.#last.shift();
    // The log hides a group's name under this field, as `logKeys` says.
    const { group: eventGroup, ...others } = entry.about;
    log.info(
      { audit: eventGroup === undefined ? entry : { ...entry, about: { ...others, eventGroup } } },
      `audit: ${entry.action}`,
    );
  }

  /** The most recent entries, newest first. */
  last(limit: number): readonly AuditEntry[] {
    return this.#last.slice(-limit).reverse();
  }
}

/** Truncates the strings and lists in a request's arguments. The API accepts no other large values. */
function shortened(value: unknown): unknown {
  if (typeof value === 'string')
    return value.length <= MAX_STRING_LENGTH ? value : `${value.slice(0, MAX_STRING_LENGTH)}…`;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.slice(0, MAX_ITEMS).map(shortened);
  return Object.fromEntries(
    Object.entries(value).map(([name, one]) => [
      name,
      name === 'key' && typeof one === 'string' ? shortKey(one) : shortened(one),
    ]),
  );
}
