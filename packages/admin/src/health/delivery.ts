import type { PipelineStatus } from '@strandline/pipeline';

/** What became of a pipeline's events since this process took it over. Counts and states, never a key or an error text. */
export interface DeliveryHealth {
  /** False while the breaker stays open, or events are parked and none succeeds. */
  readonly delivering: boolean;
  /** Events whose handler succeeded. Parked ones do not count. */
  readonly succeeded: number;
  readonly parkedKeys: number;
  readonly hungHandlers: number;
  /** Null in a process that does not own the pipeline. */
  readonly breaker: 'closed' | 'open' | 'recovering' | 'off' | null;
  /** Problems that do not fail the check by themselves. */
  readonly warnings: readonly string[];
}

/** A config may bring an older copy of the packages, whose status lacks the newer fields. */
type Status = Omit<PipelineStatus, Newer> & Partial<Pick<PipelineStatus, Newer>>;
type Newer = 'succeeded' | 'parkedEvents' | 'skippedEvents' | 'overflowing' | 'hungCalls' | 'breaker';

/** Tells from a series of statuses whether events are being delivered, as opposed to merely settled. */
export class DeliveryWatch {
  #lastSuccess: Status | null = null;
  /** When events began to be set aside with no success since; NaN otherwise. */
  #failingSince = NaN;
  #openSince = NaN;

  /** @param now milliseconds of a monotonic clock */
  update(status: Status, now: number): void {
    const base = this.#lastSuccess;
    if (base === null || !status.owned || status.succeeded !== base.succeeded) this.#lastSuccess = status;
    // Counts restart with a session, which may have parked events before it is first seen.
    if (status.succeeded === 0) this.#lastSuccess = { ...status, parkedEvents: 0, skippedEvents: 0 };
    const isFailing = status.owned && isSettingAside(this.#lastSuccess ?? status, status);
    const isOpen = status.owned && status.breaker?.state === 'open';
    this.#failingSince = since(this.#failingSince, isFailing, now);
    this.#openSince = since(this.#openSince, isOpen, now);
  }

  /** @param limit milliseconds without a success after which the check fails */
  verdict(
    status: Status,
    now: number,
    limit: number,
  ): DeliveryHealth & { readonly reasons: readonly string[] } {
    const { owned, succeeded = 0, overflowing = 0, hungCalls = [] } = status;
    const breaker = owned ? (status.breaker?.state ?? null) : null;
    const parkedKeys = owned ? Math.max(0, status.parked - status.releasing.length - overflowing) : 0;
    const seconds = (from: number): string => String(Math.round((now - from) / 1_000));
    const reasons: string[] = [];
    const warnings: string[] = [];
    if (now - this.#openSince >= limit)
      reasons.push(`the circuit breaker has been open for ${seconds(this.#openSince)} s`);
    else if (breaker === 'open') warnings.push('the circuit breaker is open');
    if (now - this.#failingSince >= limit)
      reasons.push(`no event has succeeded for ${seconds(this.#failingSince)} s: all were parked or skipped`);
    if (parkedKeys > 0) warnings.push(`parked keys: ${String(parkedKeys)}`);
    if (owned && status.halted > 0) warnings.push(`halted keys: ${String(status.halted)}`);
    if (hungCalls.length > 0) warnings.push(`hung handlers: ${String(hungCalls.length)}`);
    const delivering = reasons.length === 0;
    return { delivering, succeeded, parkedKeys, hungHandlers: hungCalls.length, breaker, warnings, reasons };
  }
}

/** One poison key on a quiet outbox is no failure of the pipeline, so it takes at least two. */
function isSettingAside(before: Status, now: Status): boolean {
  const parked = (now.parkedEvents ?? 0) - (before.parkedEvents ?? 0);
  const skipped = (now.skippedEvents ?? 0) - (before.skippedEvents ?? 0);
  return (parked > 1 && now.parked > 1) || skipped > 1;
}

function since(began: number, holds: boolean, now: number): number {
  if (!holds) return NaN;
  return Number.isNaN(began) ? now : began;
}
