import type { Controls, Executor, Groups, SourceStream } from '@strandline/core';
import type { DeadLetterQueue } from '../dead-letters/dead-letter-queue.js';
import type { CallGate } from '../engine/call-gate.js';
import type { Committer } from '../engine/committer.js';
import type { GroupGate } from '../engine/group-gate.js';
import type { HaltedKeys } from '../engine/halted-keys.js';
import type { InFlight } from '../engine/in-flight.js';
import type { Counters } from '../telemetry/counters.js';
import type { HungCalls } from '../telemetry/hung-calls.js';
import type { Admission } from './admission.js';
import type { Backpressure } from './backpressure.js';

/** The part of a session that status reports may use. It has no method that changes the session. */
export interface SessionView {
  readonly stream: Pick<SourceStream, 'offset' | 'status'>;
  readonly executor: ExecutorView;
  readonly counters: View<Counters, 'sessionOutcomes' | 'types'> & { readonly hung: View<HungCalls, 'list'> };
  readonly admission: View<Admission, 'newest' | 'settledBefore'>;
  readonly backpressure: View<Backpressure, 'reason'>;
  readonly dispatcher: {
    readonly inFlight: View<InFlight, 'calls' | 'stuck'>;
    readonly gate: View<
      CallGate,
      'status' | 'isPaused' | 'awaitsInbox' | 'wasThrottled' | 'outageError' | 'failsAlone' | 'givesUp'
    > & { readonly groups: View<GroupGate, 'destinationOf' | 'troubles'> | null };
  };
  readonly controls: { readonly current: Controls } | null;
  readonly halted: View<HaltedKeys, 'retryAt'>;
  readonly committer: View<Committer, 'watermark' | 'unsaved' | 'available' | 'awaitsSqlStore'>;
  readonly deadLetters: View<
    DeadLetterQueue,
    | 'status'
    | 'stateOf'
    | 'stored'
    | 'storedKeys'
    | 'failingKeys'
    | 'deferredKeys'
    | 'releasedHeads'
    | 'canOverflow'
    | 'hasUnparkedKeys'
  > | null;
}

export interface ExecutorView extends View<Executor, 'counts'> {
  readonly progress: View<Executor['progress'], 'watermark' | 'oldest' | 'settled' | 'unsettled'>;
  readonly strands: View<Executor['strands'], 'get' | 'values'>;
  readonly parked: View<Executor['parked'], 'get' | 'keys'>;
  readonly holds: View<Executor['holds'], 'has' | 'paused'>;
  readonly slots: View<Executor['slots'], 'hasFree'>;
  readonly groups: View<Groups, 'get' | 'values' | 'nameOf' | 'live' | 'stored' | 'seconds'> | null;
}

type View<T, Members extends keyof T> = Readonly<Pick<T, Members>>;
