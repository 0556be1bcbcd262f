import { BacklogGrowth } from './backlog.js';
import { NO_TRENDS, type Trends } from './instance-details.js';
import type { PartitionStatus, PipelineStatus } from './status.js';

/**
 * Measures what a single status cannot show: for how long a pipeline has been stalled, failing or falling behind. It takes
 * a sample every second. Events that a route ignores or a filter drops are neither progress nor success.
 */
export class TrendMonitor {
  /** Milliseconds after which a trend is a problem. */
  stalledAfter: number = NO_TRENDS.stalledAfter * 1_000;
  #session: SessionTrends | null = null;

  /** @param now milliseconds of a monotonic clock */
  sample(status: PipelineStatus, now: number): void {
    if (status.state !== 'running' || !status.owned) {
      this.#session = null;
      return;
    }
    // Adding or removing a partition does not reset the trends of the others.
    const epoch = status.partitions === undefined ? status.epoch : null;
    if (this.#session?.epoch !== epoch) this.#session = new SessionTrends(epoch);
    this.#session.sample(status, now, this.stalledAfter);
  }

  trends(now: number): Trends {
    return { ...NO_TRENDS, ...this.#session?.trends(now), stalledAfter: this.stalledAfter / 1_000 };
  }
}

/** The trends of one ownership session. A time is NaN while its condition does not hold. */
class SessionTrends {
  readonly epoch: number | null;
  readonly #backlog = new BacklogGrowth();
  #last: PipelineStatus | null = null;
  /** By partition, so that the others do not hide one that is stalled. */
  #stalledSince = new Map<number, number>();
  #openSince = NaN;
  #atLastSuccess = { succeeded: 0, parkedEvents: 0, skippedEvents: 0 };
  #firstFailure = NaN;
  #lastFailure = NaN;
  /** The last sample showed a state of failure, and not just the arrival of an event. */
  #isStillFailing = false;

  constructor(epoch: number | null) {
    this.epoch = epoch;
  }

  sample(status: PipelineStatus, now: number, period: number): void {
    const last = this.#last ?? status;
    this.#last = status;
    const before = new Map(logsOf(last).map((log) => [log.partition, log]));
    this.#stalledSince = new Map(
      logsOf(status)
        .filter((log) => last !== status && isStalled(log, before.get(log.partition)))
        .map(({ partition }) => [partition, this.#stalledSince.get(partition) ?? now]),
    );
    if (status.breaker?.state !== 'open') this.#openSince = NaN;
    else if (Number.isNaN(this.#openSince)) this.#openSince = now;
    this.#sampleFailures(status, last, now, period);
    this.#backlog.sample(status, last, now, period);
  }

  trends(now: number): Omit<Trends, 'stalledAfter'> {
    return {
      stalledFor: seconds(now - Math.min(now, ...this.#stalledSince.values())),
      breakerOpenFor: seconds(now - this.#openSince),
      failingFor: seconds((this.#isStillFailing ? now : this.#lastFailure) - this.#firstFailure),
      logGrowingFor: seconds(this.#backlog.logGrowingFor),
      pendingGrowingFor: seconds(this.#backlog.pendingGrowingFor),
    };
  }

  /** A run of failures ends with a success, when no key is left of it, or after a period without another. */
  #sampleFailures(status: PipelineStatus, last: PipelineStatus, now: number, period: number): void {
    const { succeeded, releasing, overflowing } = status;
    const hasSucceeded = succeeded !== this.#atLastSuccess.succeeded;
    if (hasSucceeded) this.#atLastSuccess = status;
    const parked = status.parkedEvents - this.#atLastSuccess.parkedEvents;
    const skipped = status.skippedEvents - this.#atLastSuccess.skippedEvents;
    const isPaused = status.paused === 'operator' || status.paused === 'replay';
    // One poison key on a quiet pipeline is no outage, whether it is parked or is being retried from the table.
    const areSeveralLost =
      (parked > 1 && status.parked - overflowing - (isPaused ? releasing.length : 0) > 1) || skipped > 1;
    const isRetrying =
      status.backoff + status.exhausted + status.halted + status.hungCalls.length >
      Math.min(1, releasing.length);
    const wasStored =
      (status.parkedEvents > last.parkedEvents && status.parked > status.heldReleased) ||
      (releasing.length + overflowing > status.heldReleased && hasSettledWork(status, last));
    // A long backoff is spent in the table, where the key has no strand to be counted by.
    const resting = isPaused ? 0 : releasing.length + overflowing - status.heldReleased;
    this.#isStillFailing = areSeveralLost || isRetrying || resting > 1;
    const isFailing = this.#isStillFailing || wasStored;
    const isOver = !isFailing && (status.parked + status.strands === 0 || now - this.#lastFailure >= period);
    if (hasSucceeded || isOver) this.#firstFailure = this.#lastFailure = NaN;
    else if (isFailing) {
      this.#lastFailure = now;
      if (Number.isNaN(this.#firstFailure)) this.#firstFailure = now;
    }
  }
}

function logsOf(status: PipelineStatus): readonly PartitionStatus[] {
  return status.partitions ?? [{ ...status, partition: 0 }];
}

/** An event that waits holds back the watermark, however many ignored events settle behind it. */
function isStalled(log: PartitionStatus, before: PartitionStatus | undefined): boolean {
  const { state, unsettled, source, watermark, epoch } = log;
  const hasWork = unsettled > 0 || (source?.lagBytes ?? 0) > 0 || (source?.lagEvents ?? 0) > 0;
  if (state !== 'running' || !hasWork || before?.epoch !== epoch) return false;
  return watermark === before.watermark && !hasSettledWork(log, before);
}

type Counts = Pick<PartitionStatus, 'settled' | 'ignored'>;

function hasSettledWork(now: Counts, before: Counts): boolean {
  return now.settled - now.ignored > before.settled - before.ignored;
}

function seconds(milliseconds: number): number {
  return Math.round(milliseconds || 0) / 1_000;
}
