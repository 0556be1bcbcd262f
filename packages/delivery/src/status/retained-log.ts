import type { OutboxEvent, Strand } from '@strandline/core';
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
    const strand = oldest === null ? undefined : executor.strands.get(oldest.key);
    const waits = strand?.origin === 'log' && isWaiting(strand);
    // When one waiting key is released and the next one has waited as long, the log is no better off.
    const continues =
      waits &&
      this.#strand !== undefined &&
      now - this.#since >= REPORTED_AFTER &&
      ageOf(oldest) >= REPORTED_AFTER;
    if (strand !== this.#strand && !continues) this.#since = now;
    this.#strand = strand;
    const allWait = executor.holds.paused || gate.isPaused || gate.awaitsInbox;
    if (!waits || allWait || now - this.#since < REPORTED_AFTER) return {};
    return {
      holdsLog: { key: canonicalKey(strand.key), age: seconds(Math.max(REPORTED_AFTER, ageOf(oldest))) },
    };
  }
}

function isWaiting(strand: Strand): boolean {
  return (
    strand.state !== 'halted' && (strand.state === 'held' || strand.hasBackedOff || waitsForGroup(strand))
  );
}

/** Milliseconds since its commit. */
function ageOf(event: OutboxEvent | null): number {
  return event === null ? 0 : Date.now() - Date.parse(event.transaction.commitTime);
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
