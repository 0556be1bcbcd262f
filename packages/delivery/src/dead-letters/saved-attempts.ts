import type { FailingHead, HeadAttempts, OutboxEvent, Strand } from '@strandline/core';
import type { SessionContext } from '../engine/session-context.js';

/**
 * The attempts of a head that has left memory: it has overflowed, or its strand was unloaded. They continue when the event
 * is at the head of a strand again. Like any attempts, they start from zero after a restart.
 */
export interface SavedAttempts {
  readonly id: string;
  readonly position: string;
  readonly calls: HeadAttempts;
  readonly head: FailingHead | undefined;
  /** The end of its backoff, on the monotonic clock. */
  readonly dueAt: number;
  /** The failure that is stored with its dead letter is one of these attempts. */
  readonly includesStored: boolean;
}

/** Call it before the strand leaves its backoff. */
export function saveAttempts(
  { gate }: SessionContext,
  strand: Strand,
  includesStored = false,
): SavedAttempts {
  const { event } = strand.head;
  const { id, position } = event;
  const dueAt = Number.isNaN(strand.dueAt) ? 0 : strand.dueAt;
  return { id, position, calls: strand.attempts, head: gate.heads.get(event), dueAt, includesStored };
}

/** False if they belong to another event: an operator may have skipped or discarded the head meanwhile. */
export function resumeAttempts(
  { executor, gate }: SessionContext,
  strand: Strand,
  saved: SavedAttempts,
): boolean {
  const { event } = strand.head;
  if (!isOf(saved, event)) return false;
  executor.strands.resume(strand, saved.calls);
  if (saved.head !== undefined) gate.heads.set(event, saved.head);
  return true;
}

function isOf(saved: SavedAttempts, { id, position }: OutboxEvent): boolean {
  return saved.id === id && saved.position === position;
}
