import type { Strand } from '@strandline/core';
import { waitsForGroup } from '../dead-letters/slow-keys.js';
import type { SessionView } from '../session/view.js';
import { SQL_STORE } from '../support/problem-codes.js';
import { canonicalKey } from '../support/short-key.js';
import type { InstanceDetails } from './instance-details.js';
import { seconds } from './notable-keys.js';
import { problem, span, type Found } from './problem-text.js';

/** Milliseconds. Where overflow is possible, it has moved the key by then. */
const REPORTED_AFTER = 60_000;

/** Notices a waiting key that holds back the log, by comparing snapshots. */
export class RetainedLog {
  #strand: Strand | undefined;
  #since = 0;

  /** Empty unless there is one, to be spread into a report. A pause, an outage and a halted key have problems of their own. */
  snapshot({ executor, dispatcher: { gate } }: SessionView, now: number): Pick<InstanceDetails, 'holdsLog'> {
    const { oldest } = executor.progress;
    const allWait = executor.holds.paused || gate.isPaused || gate.awaitsInbox;
    const strand = oldest === null ? undefined : executor.strands.get(oldest.key);
    if (strand !== this.#strand) [this.#strand, this.#since] = [strand, now];
    if (strand?.origin !== 'log' || allWait || now - this.#since < REPORTED_AFTER) return {};
    const waits = strand.state === 'held' || strand.hasBackedOff || waitsForGroup(strand);
    if (!waits || strand.state === 'halted') return {};
    return { holdsLog: { key: canonicalKey(strand.key), age: seconds(now - this.#since) } };
  }
}

/** @param known absent for health output, which names no key. Its `retained` is the size of the server's log, as text. */
export function retainedLogProblems(
  { holdsLog, partitions }: InstanceDetails,
  known: { readonly retained?: string | undefined } | undefined,
): Found[] {
  // A broker retains its partitions whatever has been read.
  if (holdsLog === undefined || partitions !== null) return [];
  const key = known === undefined ? 'a waiting key' : `the waiting key ${holdsLog.key}`;
  const message = `${key} has held back the log for ${span(holdsLog.age)}: the server retains ${known?.retained ?? 'its log from there on'}`;
  return [problem('LOG_RETAINED', message, { follows: ['REPLAY_HOLD', 'SOURCE_UNREACHABLE', ...SQL_STORE] })];
}
