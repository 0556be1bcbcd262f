import {
  advise,
  durationText,
  givingUp,
  isRouteRefusal,
  question,
  type Order,
  type Remedy,
  type RemedyCommand,
  type RemedyLike,
  type ShortError,
} from '@strandline/core';
import { PARKED_BY_OPERATOR } from '../dead-letters/stored-heads.js';
import { errorText } from './error-text.js';
import {
  FIX_IN_TIME,
  NO_ACTION_HERE,
  OUTAGE_OR_BUG,
  RESTART_FOR_PASSWORD,
  type OutageCode,
} from '../support/problem-codes.js';
import { actionOf } from './problem-text.js';

/** A key's first event in the owner's memory. Durations are in seconds. */
export interface LiveFacts {
  /** A `StrandState`, or one of another release. */
  readonly state: string;
  readonly attempt: number;
  readonly error: ShortError | null;
  readonly nextTryIn: number | null;
  /** For how long its handler call has run, if that is hung. */
  readonly hungFor: number | null;
}

/** A key's first waiting dead letter. */
interface StoredFacts {
  /** A `DeadLetterReason`. */
  readonly reason: string;
  readonly error: ShortError | null;
  /** Seconds until its release: 0 if it is released, and null if it waits for an operator. */
  readonly releaseIn: number | null;
}

/** Everything that can keep a key waiting. Absent means that it does not apply. */
export interface KeyFacts {
  readonly live?: LiveFacts | undefined;
  /** `unknown`: the key needs the dead-letter table, which could not be read. */
  readonly stored?: StoredFacts | 'unknown' | undefined;
  /** The table has no room for its further events. */
  readonly isFull?: boolean;
  /** `unknown`: it is held, and the holds could not be read. */
  readonly held?: Order | 'unknown' | undefined;
  /** The name of the replay that holds it. */
  readonly replay?: string | undefined;
  /** That replay has ended unfinished. */
  readonly hasReplayStopped?: boolean;
  readonly isPaused?: boolean;
  readonly isStopped?: boolean;
  /** Its error is that of a broker's outage, which may concern only some keys. */
  readonly awaitsBroker?: boolean;
  /** A limit in the config gives its event up after the last retry. */
  readonly isLimited?: boolean;
  readonly outage?: { readonly code: OutageCode; readonly error: ShortError | null } | undefined;
}

/** How the reader does each thing: a clause that names a command or a button, such as `press “Release”`. */
export type KeyActions = Readonly<
  Record<'retry' | 'retryStored' | 'skipStored' | 'release' | 'abandon' | 'resume' | 'start', RemedyLike>
>;

/** The three answers about a key that is not being delivered. The texts may change between releases. */
export interface KeyWait {
  /** A short name, such as `parked` or `held`. */
  readonly state: string;
  readonly why: string;
  readonly resumesByItself: boolean;
  /** The same in words, with the time or the condition. */
  readonly resumes: string;
  /** A question and each of its answers have a line of their own. */
  readonly action: string;
  /** Present if the action is done with commands. */
  readonly commands?: readonly RemedyCommand[];
  /** Present for an undeliverable event: the code with which it stops a pipeline that does not park it. */
  readonly causeCode?: string;
}

export const QUESTIONS = { why: 'Why it waits', resumes: 'Resumes by itself', action: 'What to do' } as const;

const OUTAGES: Readonly<Record<OutageCode, string>> = {
  BREAKER_OPEN: 'Handler calls keep failing for all keys',
  GROUPS_FAILING: 'Handler calls keep failing for its group',
  GROUPS_THROTTLED: 'The destination has asked its group to wait',
  INBOX_UNAVAILABLE: 'Its inbox cannot use its database',
  THROTTLED: 'The destination has asked all keys to wait',
};

const PARKED_BECAUSE: Readonly<Record<string, string>> = {
  undeliverable: 'Its row cannot be turned into an event',
  crash: 'Its handler crashed the process',
  operator: 'An operator parked it',
};

const DEPLOY_ROUTE = 'deploy a route that accepts the event. The next owner retries it. To retry it sooner,';
const NOTHING = 'Nothing';
const FIX_IF_LASTING = 'Nothing, if the error is temporary. Otherwise fix its cause';

/**
 * The way out of a replay's hold.
 *
 * @param hasStopped it is known to have ended unfinished. Otherwise it may still be running.
 */
export function startOrAbandon(abandon: RemedyLike, hasStopped: boolean): Remedy {
  const finish = hasStopped
    ? 'start the same replay or rebuild again.'
    : 'wait for it. Start it again once its process has been gone for a minute.';
  return question(
    'Should the replay finish?',
    ['it should finish', finish],
    [
      'it is no longer wanted',
      givingUp(advise`${abandon}.`, 'the rest of the replay, even if a projection is half rebuilt'),
    ],
  );
}

/**
 * Says why a key waits, whether it resumes by itself, and what to do. Null if nothing is in its way. The console, the
 * commands and the manual all take their words from here.
 *
 * Several things can be in a key's way, and the first one below is told. A hold comes early, because its note may be a
 * reason not to retry. All that need a person come before those that pass, so that a "yes" is true.
 */
export function waitOf(facts: KeyFacts, actions: KeyActions): KeyWait | null {
  const { live, stored, held, replay, outage } = facts;
  const letter = stored === 'unknown' ? undefined : stored;
  const error = live?.error ?? letter?.error ?? null;
  const answer = (
    state: string,
    why: string,
    when: string | null,
    steps: RemedyLike,
    cause = error,
  ): KeyWait => {
    const { action, ...commands } = actionOf(steps);
    return {
      state,
      why: cause === null ? why : `${why}. Last error: ${errorText(cause)}`,
      resumesByItself: when !== null,
      resumes: when === null ? 'No' : `Yes, ${when}`,
      action: action.charAt(0).toUpperCase() + action.slice(1),
      ...commands,
    };
  };
  const retryIn = (seconds: number | null): string =>
    `it is retried ${seconds === null || seconds < 1 ? 'now' : `in ${durationText(Math.round(seconds))}`}`;
  const parked = (): KeyWait => {
    const { releaseIn = null } = letter ?? {};
    const reason = letter?.error?.name === PARKED_BY_OPERATOR ? 'operator' : (letter?.reason ?? '');
    const isCrash = letter?.error?.code === 'HANDLER_CRASH';
    const because = PARKED_BECAUSE[isCrash ? 'crash' : reason] ?? 'Its handler failed';
    const full = facts.isFull === true ? ', and the dead-letter table is full' : '';
    const fix = reason === 'undeliverable' ? 'correct the row or the mapping' : 'fix the cause';
    const isRefused = reason !== 'operator' && error !== null && isRouteRefusal(error);
    const action =
      releaseIn === null
        ? question(
            'Should its first event still be delivered?',
            [
              'it should be delivered',
              advise`${isRefused ? DEPLOY_ROUTE : `${fix}, then`} ${actions.retryStored}.`,
            ],
            ['it can never succeed', givingUp(advise`${actions.skipStored}.`, 1)],
          )
        : advise`${FIX_IF_LASTING}, then ${actions.retryStored}`;
    return {
      ...answer('parked', because + full, releaseIn === null ? null : retryIn(releaseIn), action),
      ...(reason === 'undeliverable' && typeof error?.code === 'string' && { causeCode: error.code }),
    };
  };
  const halted = (seconds: number | null): KeyWait =>
    answer(
      'halted',
      'Its handler failed, and it holds back the offset',
      seconds === null ? null : retryIn(seconds),
      advise`${seconds === null ? 'Fix the cause' : FIX_IF_LASTING}, then ${actions.retry}`,
    );

  if (typeof live?.hungFor === 'number') {
    const why = `Its handler has not returned for ${durationText(Math.round(live.hungFor))}`;
    return answer(
      'hung',
      why,
      null,
      'Restart the process, unless the handler returns. A handler of your own should pass ctx.signal to its calls',
    );
  }
  if (held !== undefined) {
    const who = held === 'unknown' ? 'An operator or a replay' : held.by;
    const detail = held === 'unknown' ? '' : ` since ${held.at}${held.note === '' ? '' : `: ${held.note}`}`;
    return answer(
      'held',
      `${who} has held it${detail}`,
      null,
      advise`When it may continue, ${actions.release}`,
    );
  }
  if (stored === 'unknown' || live?.state === 'exhausted') {
    const why = 'It needs the dead-letter table, which has not answered';
    const action = 'If this lasts, check the database of that table';
    return {
      ...answer(live?.state ?? 'parked', why, null, action),
      resumes: 'Unknown until the table answers',
    };
  }
  if (replay !== undefined && facts.hasReplayStopped === true) {
    const why = `The replay or rebuild ${replay} has stopped before it finished`;
    return answer('held', why, null, startOrAbandon(actions.abandon, true));
  }
  if (live?.state === 'halted' && live.nextTryIn === null) return halted(null);
  if (letter?.releaseIn === null && live === undefined) return parked();
  if (live === undefined && letter === undefined && replay === undefined) return null;
  if (facts.isPaused === true)
    return answer('paused', 'An operator paused the pipeline', null, actions.resume);
  if (replay !== undefined) {
    const action = startOrAbandon(actions.abandon, false);
    return answer('held', `The replay ${replay} holds it`, 'when the replay has finished', action);
  }
  if (facts.isStopped === true)
    return answer('stopped', 'No process is running the pipeline', null, actions.start);
  if (live?.state === 'halted') return halted(live.nextTryIn);
  if (letter !== undefined && letter.releaseIn !== 0 && live === undefined) return parked();
  const [ends, meanwhile] =
    facts.isLimited === true
      ? ['if the outage ends before its retries run out', FIX_IN_TIME]
      : ['when the outage ends', NO_ACTION_HERE];
  if (outage !== undefined) {
    const mayBeBug = outage.code === 'BREAKER_OPEN' || outage.code === 'GROUPS_FAILING';
    if (mayBeBug && facts.isLimited !== true)
      return answer('waiting', OUTAGES[outage.code], 'when calls succeed again', OUTAGE_OR_BUG, outage.error);
    const forInbox = `${facts.isLimited === true ? FIX_IN_TIME : 'Wait'}. ${RESTART_FOR_PASSWORD}`;
    const action = outage.code === 'INBOX_UNAVAILABLE' ? forInbox : meanwhile;
    return answer('waiting', OUTAGES[outage.code], ends, action, outage.error);
  }
  if (facts.awaitsBroker === true)
    return answer('retrying', 'Its broker is unreachable, full or without a leader', ends, meanwhile);
  if (live !== undefined && live.error !== null) {
    const why = `Its handler failed ${live.attempt === 1 ? 'once' : `${String(live.attempt)} times`}`;
    const fix = facts.isLimited === true ? 'Fix the cause soon, before its retries run out' : FIX_IF_LASTING;
    return answer('retrying', why, retryIn(live.nextTryIn), advise`${fix}, then ${actions.retry}`);
  }
  if (live?.state === 'backoff')
    return answer('deferred', 'Its handler asked to wait', retryIn(live.nextTryIn), NOTHING);
  if (letter === undefined) return null;
  if (letter.error !== null)
    return answer('retrying', 'Its first dead letter has failed', retryIn(null), FIX_IF_LASTING);
  const [state, why] =
    letter.reason === 'overflow'
      ? ['overflowing', 'It fell behind, so its events pass through the dead-letter table']
      : ['releasing', 'It was retried, and is catching up from the dead-letter table'];
  return answer(state, why, 'its events are being delivered in order', NOTHING);
}
