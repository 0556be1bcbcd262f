import type { DeadLetter, OutboxEvent, StoryAction } from '@strandline/core';

/** Is told what happens to a session's events, for their stories in the history. It never waits or throws. `recovery` implements this. */
export interface Storyteller {
  /** No function has seen the event, which is about to settle. */
  ignored(event: OutboxEvent): void;
  /** @param entry the first event's `recordedAs` */
  failed(events: readonly OutboxEvent[], entry: number, error: unknown): void;
  /** A call with several keys has failed, and it is not known for which of its events. */
  failedTogether(events: readonly OutboxEvent[], error: unknown): void;
  halted(event: OutboxEvent, error: unknown): void;
  /** @param at Unix milliseconds; by default now */
  acted(event: OutboxEvent, action: StoryAction['action'], at?: number): void;
  delivered(letters: readonly DeadLetter[]): void;
}
