import type { Witnesses } from '@strandline/core';
import type { ReportedFailure } from '../../engine/batch-context.js';
import { RATE_LIMITED, type RetryDelay } from '../../engine/handler-context.js';
import type { ByteReader, ByteWriter } from './bytes.js';
import { decodeThrown, encodeThrown } from './thrown.js';

interface FailedResult extends RetryDelay {
  readonly id: number;
}

/** The handler of a batch has called `ctx.fail`, or has ignored events. */
export interface ReportedResult extends FailedResult {
  readonly kind: 'reported';
  readonly failures: readonly Omit<ReportedFailure, 'event'>[];
  readonly ignored: readonly number[];
  /** Whether it then threw, so that no event has succeeded. */
  readonly threw: boolean;
}

/**
 * How a call ended in its thread. A call that is still running reports the `progress` of a batch, `CallRecord.setQueued`, its
 * `ReplayNotes`, and each new witness.
 */
export type CallResult =
  | { readonly id: number; readonly kind: 'succeeded' | 'ignored' | 'not-called' }
  | { readonly id: number; readonly kind: 'progress' | 'queued' | 'dequeued' }
  | { readonly id: number; readonly kind: 'wrote-events' | 'sent' | 'hidden-inbox' }
  | { readonly id: number; readonly kind: 'witness'; readonly added: Parameters<Witnesses['add']> }
  | (FailedResult & { readonly kind: 'failed'; readonly error: unknown })
  | ReportedResult;

const KINDS: readonly CallResult['kind'][] = [
  'succeeded',
  'not-called',
  'failed',
  'reported',
  'ignored',
  'progress',
  'queued',
  'dequeued',
  'wrote-events',
  'sent',
  'hidden-inbox',
  'witness',
];

export function writeResult(to: ByteWriter, result: CallResult): void {
  to.uint32(result.id);
  to.byte(KINDS.indexOf(result.kind));
  if (result.kind === 'witness') to.nullableString(JSON.stringify(result.added));
  if (result.kind !== 'failed' && result.kind !== 'reported') return;
  writeDelay(to, result);
  if (result.kind === 'failed') {
    to.nullableString(encodeThrown(result.error));
    return;
  }
  to.byte(Number(result.threw));
  to.uint32(result.failures.length);
  for (const failure of result.failures) {
    to.uint32(failure.index);
    to.nullableString(encodeThrown(failure.error));
    writeDelay(to, failure);
  }
  to.uint32(result.ignored.length);
  for (const index of result.ignored) to.uint32(index);
}

export function readResult(from: ByteReader): CallResult {
  const id = from.uint32();
  const kind = KINDS[from.byte()] ?? 'succeeded';
  if (kind === 'witness')
    return { id, kind, added: JSON.parse(from.string()) as Parameters<Witnesses['add']> };
  if (kind !== 'failed' && kind !== 'reported') return { id, kind };
  const delay = readDelay(from);
  if (kind === 'failed') return { id, kind, ...delay, error: decodeThrown(from.string()) };
  const threw = from.byte() === 1;
  const failures = Array.from({ length: from.uint32() }, () => ({
    index: from.uint32(),
    error: decodeThrown(from.string()),
    ...readDelay(from),
  }));
  const ignored = Array.from({ length: from.uint32() }, () => from.uint32());
  return { id, kind, ...delay, threw, failures, ignored };
}

function writeDelay(to: ByteWriter, { notBefore, rateLimited, isPresumed }: RetryDelay): void {
  to.number(notBefore);
  to.byte(RATE_LIMITED.indexOf(rateLimited));
  to.byte(Number(isPresumed === true));
}

function readDelay(from: ByteReader): RetryDelay {
  const delay = { notBefore: from.number(), rateLimited: RATE_LIMITED[from.byte()] ?? null };
  return from.byte() === 1 ? { ...delay, isPresumed: true } : delay;
}
