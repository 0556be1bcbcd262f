import type { PipelineStatus } from '@strandline/pipeline';
import type { DeliveryHealth } from './delivery.js';

/** How one pipeline of this process is. */
export interface PipelineHealth extends Partial<DeliveryHealth> {
  readonly pipeline: string;
  readonly state: PipelineStatus['state'];
  /** It owns the pipeline and can work, or could take over at once. */
  readonly ready: boolean;
  /** It gets on, or has nothing to do. */
  readonly advancing: boolean;
  /** Why it is not ready, does not advance or does not deliver; empty otherwise. Counts and codes, never a key. */
  readonly reasons: readonly string[];
}

/**
 * How a pipeline is.
 *
 * @param standing milliseconds for which it had work and did nothing of it
 * @param stalledAfter milliseconds of that from which on it does not advance any more
 */
export function healthOf(status: PipelineStatus, standing: number, stalledAfter: number): PipelineHealth {
  const notReady = reasonsNotReady(status);
  const stalled = standing >= stalledAfter;
  return {
    pipeline: status.name,
    state: status.state,
    ready: notReady.length === 0,
    advancing: !stalled,
    reasons: [...notReady, ...(stalled ? reasonsStalled(status, standing) : [])],
  };
}

function reasonsNotReady(status: PipelineStatus): string[] {
  const { state, owned, source, offsetsAvailable, offsetsReached, notOpened } = status;
  if (state !== 'running' && state !== 'standby') return [`the pipeline is ${state}`];
  const offsets = offsetsReached ? [] : ['the offset store is unreachable'];
  // Who owns nothing has no source: whether it could have one is what the last try to open it has told.
  if (notOpened !== null) return [`the pipeline failed to open (${notOpened}); retrying`, ...offsets];
  if (state === 'standby') return offsets;
  if (!owned) return ['another process took over the pipeline; reopening', ...offsets];
  return [
    ...(source?.state === 'reconnecting' ? ['the source is unreachable; reconnecting'] : []),
    ...(offsetsAvailable ? offsets : ['the offset cannot be saved']),
  ];
}

function reasonsStalled(status: PipelineStatus, standing: number): string[] {
  const causes = [
    ...counted(
      status.stuckTurns.length,
      'handler has run',
      'handlers have run',
      'longer than handlerTimeout',
    ),
    ...counted(status.running - status.stuckTurns.length, 'handler is running', 'handlers are running'),
    ...counted(status.backoff, 'key is', 'keys are', 'waiting to retry'),
    ...counted(status.halted, 'key is', 'keys are', 'halted until retried'),
    ...counted(status.held, 'key is', 'keys are', 'held by an operator or a replay'),
    ...counted(status.exhausted, 'key is waiting', 'keys are waiting', 'to be stored as dead letters'),
    ...counted(status.fullKeys.length, 'parked key has', 'parked keys have', 'reached the dead-letter limit'),
    ...(status.lettersAvailable ? [] : ['the dead-letter table is unreachable']),
    ...(status.paused === null ? [] : [PAUSED[status.paused]]),
  ];
  const span = `no pending event has settled for ${String(Math.round(standing / 1_000))} s`;
  return [causes.length === 0 ? span : `${span}: ${causes.join(', ')}`];
}

/** That an operator wants it so is a reason, and no health: who pauses at three must not be forgotten at nine. */
const PAUSED: Readonly<Record<NonNullable<PipelineStatus['paused']>, string>> = {
  operator: 'an operator has paused the pipeline',
  replay: 'live events wait until a replay has finished',
  window: 'reading is paused because the window is full',
  handlers: 'reading is paused until handlers catch up',
  key: 'reading is paused because one key has too many queued events',
  offsets: 'reading is paused until the offset can be saved',
};

function counted(count: number, one: string, many: string, rest = ''): string[] {
  if (count <= 0) return [];
  return [`${String(count)} ${count === 1 ? one : many}${rest === '' ? '' : ` ${rest}`}`];
}
