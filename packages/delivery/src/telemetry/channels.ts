import { channel, subscribe, unsubscribe, type Channel } from 'node:diagnostics_channel';
import type { CommitResult } from '@strandline/core';
import type { PauseReason, PipelineState } from './states.js';
import type { StoredReason } from './counters.js';
import type { Timing, HandlerCall } from './handler-call.js';

/** Fields that every message has. */
export interface PipelineLabels {
  readonly pipeline: string;
  /** The replay's name; null for the live pipeline. */
  readonly replay: string | null;
}

/** Events that were read from the log and added to their strands. */
export interface BatchMessage extends PipelineLabels {
  readonly admitted: number;
  /** Redelivered events that were already settled, and are not handled again. */
  readonly duplicates: number;
}

export interface CommitMessage extends PipelineLabels {
  readonly result: CommitResult | 'failed';
  /** Seconds. */
  readonly duration: number;
  /** The watermark that was being saved. */
  readonly watermark: string;
  /** The error if it failed; otherwise null. */
  readonly error: unknown;
}

export interface StateMessage extends PipelineLabels {
  readonly state: PipelineState;
  readonly before: PipelineState;
}

export interface PauseMessage extends PipelineLabels {
  readonly reason: PauseReason;
}

export interface ResumeMessage extends PauseMessage {
  /** Seconds. */
  readonly duration: number;
}

/** A key that was parked or released. */
export interface KeyMessage extends PipelineLabels {
  readonly key: string;
}

export interface DeadLettersMessage extends KeyMessage {
  readonly reason: StoredReason;
  readonly count: number;
}

/** A handler that takes longer than `handlerTimeout`. */
export interface StuckMessage extends PipelineLabels {
  readonly key: string;
  /** The id of the event, or of the first event of a batch. */
  readonly id: string;
  readonly position: string;
  readonly attempt: number;
}

export interface OwnershipMessage extends PipelineLabels {
  readonly epoch: number;
  /** Everything up to here is settled. */
  readonly position: string;
}

export interface OwnershipLostMessage extends OwnershipMessage {
  /** `taken`: another process took over. `given-up`: this process stopped or failed. */
  readonly how: 'taken' | 'given-up';
}

export interface ReconnectMessage extends PipelineLabels {
  /** The source's reconnections in this ownership session. */
  readonly reconnects: number;
}

export interface ThreadMessage extends PipelineLabels {
  /** The thread's number, from 1; 0 for a quarantine thread. */
  readonly thread: number;
  /** The thread exited, blocked its event loop, ignored an abort signal, or could not load the module. */
  readonly why: 'died' | 'hung' | 'unheeding' | 'not-loaded';
}

/**
 * The messages published on `node:diagnostics_channel`, by their stable channel names. A message is built
 * only if the channel has a listener. Listeners run synchronously, so keep them short. Messages contain keys
 * and payloads, and the listener decides what leaves the process.
 */
export interface StrandlineEvents {
  /** A handler is about to be called. The message's `within(run)` wraps the call, and `whenEnded(listener)` reports its end. */
  readonly 'strandline:turn:start': HandlerCall;
  /** The call has ended, and `outcome` says how. The events that it settled are already counted. */
  readonly 'strandline:turn:end': HandlerCall;
  /** The duration of a handler call, sampled at up to two calls per millisecond. */
  readonly 'strandline:turn:timed': Timing;
  /** Events were read from the log. */
  readonly 'strandline:batch:admitted': BatchMessage;
  /** An offset commit has ended. */
  readonly 'strandline:commit:end': CommitMessage;
  /** The pipeline changed state. */
  readonly 'strandline:state:change': StateMessage;
  /** Reading was paused. */
  readonly 'strandline:pause:begin': PauseMessage;
  /** Reading was resumed. */
  readonly 'strandline:pause:end': ResumeMessage;
  /**
   * The key's events now go to the dead-letter table, because one failed permanently or the key overflowed.
   */
  readonly 'strandline:key:parked': KeyMessage;
  /** All dead letters of the key were handled, and it is live again. */
  readonly 'strandline:key:released': KeyMessage;
  /** Dead letters were stored. */
  readonly 'strandline:letters:stored': DeadLettersMessage;
  /** A call has exceeded `handlerTimeout`. */
  readonly 'strandline:stuck:begin': StuckMessage;
  /** A call that exceeded `handlerTimeout` has ended. */
  readonly 'strandline:stuck:end': StuckMessage;
  /** This process became the owner. */
  readonly 'strandline:ownership:gained': OwnershipMessage;
  /** This process is no longer the owner. */
  readonly 'strandline:ownership:lost': OwnershipLostMessage;
  /** The source reconnected. Published about a second later. */
  readonly 'strandline:source:reconnected': ReconnectMessage;
  /** A handler thread ended unexpectedly, and is being replaced. `thread` counts from 1, and is 0 in quarantine. */
  readonly 'strandline:thread:lost': ThreadMessage;
}

export type StrandlineEventName = keyof StrandlineEvents;

/** The channels by name. Check `hasSubscribers` before building a message. */
export const CHANNELS: Readonly<Record<StrandlineEventName, Channel>> = Object.freeze({
  'strandline:turn:start': channel('strandline:turn:start'),
  'strandline:turn:end': channel('strandline:turn:end'),
  'strandline:turn:timed': channel('strandline:turn:timed'),
  'strandline:batch:admitted': channel('strandline:batch:admitted'),
  'strandline:commit:end': channel('strandline:commit:end'),
  'strandline:state:change': channel('strandline:state:change'),
  'strandline:pause:begin': channel('strandline:pause:begin'),
  'strandline:pause:end': channel('strandline:pause:end'),
  'strandline:key:parked': channel('strandline:key:parked'),
  'strandline:key:released': channel('strandline:key:released'),
  'strandline:letters:stored': channel('strandline:letters:stored'),
  'strandline:stuck:begin': channel('strandline:stuck:begin'),
  'strandline:stuck:end': channel('strandline:stuck:end'),
  'strandline:ownership:gained': channel('strandline:ownership:gained'),
  'strandline:ownership:lost': channel('strandline:ownership:lost'),
  'strandline:source:reconnected': channel('strandline:source:reconnected'),
  'strandline:thread:lost': channel('strandline:thread:lost'),
});

/**
 * Builds and publishes a message if the channel has subscribers. It needs a closure, so avoid it on the path of every
 * event.
 */
export function emit<Name extends StrandlineEventName>(
  name: Name,
  message: () => StrandlineEvents[Name],
): void {
  const target = CHANNELS[name];
  if (target.hasSubscribers) target.publish(message());
}

/**
 * Subscribes to a channel for all pipelines of this process, and returns a function that unsubscribes. It is
 * a typed `subscribe` of `node:diagnostics_channel`, so an error thrown by the listener ends the process.
 */
export function listen<Name extends StrandlineEventName>(
  name: Name,
  listener: (message: StrandlineEvents[Name]) => void,
): () => void {
  const onMessage = (message: unknown): void => {
    listener(message as StrandlineEvents[Name]);
  };
  subscribe(name, onMessage);
  return () => {
    unsubscribe(name, onMessage);
  };
}
