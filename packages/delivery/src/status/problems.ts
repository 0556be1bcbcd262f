import {
  advise,
  isServerAway,
  pasteable,
  strandline,
  type Remedy,
  type StrandlineError,
} from '@strandline/core';
import type { HalfRebuilt } from '../state/half-rebuilt.js';
import { byReplay, entryKey } from '../state/replay-holds.js';
import { releaseCommand } from '../support/key-commands.js';
import { groupProblems } from './group-problems.js';
import { NO_TRENDS, type InstanceDetails } from './instance-details.js';
import { startOrAbandon, type KeyFacts } from './key-wait.js';
import { awaitsTransaction, repairProblem } from './opening-problems.js';
import { besideActions, withAdviceOf } from './one-advice.js';
import {
  AWAITS_SOURCE,
  bySeverity,
  CONSEQUENCES,
  FIX_IN_TIME,
  NO_ACTION_HERE,
  OUTAGE_OR_BUG,
  SQL_STORE,
  type Problem,
} from '../support/problem-codes.js';
import { halfRebuiltProblems } from './half-rebuilt.js';
import { count, problem, span, type Found, type Overrides } from './problem-text.js';
import { retainedLogProblems } from './retained-log.js';
import type { PipelineStatus, StartFromStatus } from './status.js';
import type { Doubt } from '../config/environment-port.js';
import { problemOf } from '../support/errors.js';

/** The state of a pipeline, as far as the caller can see it. A problem's message has a key only if `stores` has it. */
interface ProblemFacts extends Pick<PipelineStatus, 'state' | 'owned' | 'notOpened' | 'offsetsReached'> {
  /** The pipeline that the commands are for. */
  readonly name?: string;
  /** Without `details`: the error behind `notOpened`. */
  readonly fault?: InstanceDetails['fault'];
  /** The report of this process or, with `stores`, of the owners; null if there is none. */
  readonly details: InstanceDetails | null;
  /** With `stores`: the refusal that a standby reports. */
  readonly standbyRefused?: InstanceDetails['loginRefused'];
  readonly stores?: StoreFacts;
}

/** What is known of an error beside its text. Other errors than Strandline's have none of it. */
type Remedied = Partial<Remedy> & { readonly causeCode?: string };

/** The facts that a command has read from the stores and the source. They take precedence over a report. */
export interface StoreFacts {
  readonly errors: readonly (Remedied & { readonly place: keyof typeof PLACES; readonly error: string })[];
  /** The author, time and note of the pause. */
  readonly pausedBy: string | null;
  readonly heldKeys: number | null;
  readonly replayHolds: readonly {
    readonly replay: string;
    readonly key: string | null;
    readonly entry: string;
    readonly at: string;
  }[];
  readonly halfRebuilt?: readonly HalfRebuilt[];
  readonly parkedKeys: number | null;
  /** The size of the log that the server retains, such as `1.2 GB`. */
  readonly retained?: string | undefined;
  /** Null if there is an owner, or the reports cannot be read. */
  readonly noOwner: 'no offset' | 'stopped' | 'standbys only' | 'repairing' | 'not reporting' | null;
  /** The open transaction for which a process that is not the owner yet waits. */
  readonly waitsFor?: InstanceDetails['waitsFor'];
  /** The question about the environment with which a start would stop, whether or not a process reports here. */
  readonly doubt?: Doubt | null | undefined;
  /** The error with which a start would stop. */
  readonly refusal?: StrandlineError | null | undefined;
  /** The latest first. */
  readonly failures: readonly (Remedied & {
    readonly process: string;
    readonly error: string | null;
    /** The offset has been saved or changed since, as by the remedy. */
    readonly isOutdated?: boolean;
  })[];
  readonly hasUnreadableOwner: boolean;
  /** Such as `partitions 2-3`. */
  readonly unownedPartitions: string | null;
}

/** What a command queries, and the problems by which the owner reports an outage there. */
const PLACES = {
  offsets: ['the offset store', ['OFFSETS_UNREACHABLE']],
  source: ['the source', ['SOURCE_UNREACHABLE', 'REOPENING']],
  reports: ["the owner's report", []],
  deadLetters: ['the dead-letter table', SQL_STORE],
} as const;

/** Milliseconds. */
const REPAIR_SHOWN_FOR = 86_400_000;

const NO_OWNER = {
  // It may never have run, or its offset may be lost.
  'no offset': 'no process is running the pipeline, and it has no saved offset',
  stopped: 'no process is running the pipeline',
  'standbys only': 'there are standbys but no owner is reporting',
};

const READING_PAUSED: Readonly<Record<string, string>> = {
  window: 'reading is paused because the window is full',
  handlers: 'reading is paused until handlers catch up',
  key: 'reading is paused because one key has too many queued events',
  offsets: 'reading is paused until the offset can be saved',
};

/** The problems of a pipeline, the worst first. Health checks list them all, and `rootCausesOf` folds them for a person. */
export function problemsOf(facts: ProblemFacts): Problem[] {
  const { details, stores } = facts;
  const keys = [...keyProblems(facts)];
  const problems: Found[] = [
    ...(stores === undefined ? [] : storeProblems(stores)),
    ...(details === null ? cannotOpen(facts.notOpened, facts.fault) : readinessProblems(details, facts)),
    ...(details === null
      ? []
      : deliveryProblems(
          details,
          keys.some(({ severity }) => severity !== 'info'),
        )),
    ...(details?.undelivered === undefined ? [] : [undelivered(details.undelivered)]),
    ...refusedLogin(facts),
    ...keys,
    ...(details?.startFrom?.caughtUp === false && (stores !== undefined || facts.state !== 'standby')
      ? [catchingUp(details.startFrom)]
      : []),
    ...(details === null ? [] : [...pruneProblems(details), ...notices(details)]),
  ];
  const linked = problems.sort(bySeverity).map((one) => {
    const { follows: _, ...fields } = one;
    const root = rootOf(one, problems);
    return root === one ? fields : withAdviceOf(root, { ...fields, causedBy: root.code });
  });
  return besideActions(linked).map((one) => pasteable(one, facts.name));
}

function rootOf(one: Found, all: readonly Found[]): Found {
  const listed = CONSEQUENCES.flatMap(([cause, codes]) => (codes.includes(one.code) ? cause : []));
  const [cause] = (one.follows ?? listed).flatMap((wanted) => all.filter(({ code }) => code === wanted));
  return cause === undefined ? one : rootOf(cause, all);
}

/** The outage that all keys wait for, or those of the given group, if there is one. */
export function outageOf(details: InstanceDetails, group?: string): KeyFacts['outage'] {
  const { breaker, outageError: error = null } = details;
  if (breaker?.state === 'open') return { code: 'BREAKER_OPEN', error };
  if (awaitsInbox(details)) return { code: 'INBOX_UNAVAILABLE', error };
  if (isThrottled(details)) return { code: 'THROTTLED', error };
  const own = details.groups?.listed.find((one) => one.group === group);
  if (own?.state === 'throttled') return { code: 'GROUPS_THROTTLED', error: null };
  return own?.state === 'outage' ? { code: 'GROUPS_FAILING', error: own.error } : undefined;
}

/** Whether a limit in the config gives a failing event up. */
export function isLimited(details: InstanceDetails | null, isOutage: boolean): boolean {
  return isOutage ? details?.givesUp === 'always' : details?.givesUp !== undefined;
}

/** Whether all the failing keys that the report names wait for their broker. */
export function awaitsBroker({ failing }: InstanceDetails): boolean {
  return failing.length > 0 && failing.every(({ outage }) => outage === true);
}

function awaitsInbox({ inboxUnavailable, unsettled, releasing, overflowing }: InstanceDetails): boolean {
  return inboxUnavailable === true && unsettled + releasing + overflowing > 0;
}

/** A rate limit also lasts through the calls that find out whether it has ended. */
function isThrottled({ breaker, throttled, retrying = 0 }: InstanceDetails): boolean {
  return typeof breaker?.throttledUntil === 'string' || (throttled === true && retrying > 0);
}

/** Keys that wait for an operator or a scheduled retry. `parked` also counts those that only pass through the table. */
export function parkedKeysOf({ parked, releasing, overflowing }: InstanceDetails): number {
  return Math.max(0, parked - releasing - overflowing);
}

function* storeProblems(stores: StoreFacts): Generator<Found> {
  const { errors, failures, noOwner, doubt, refusal, hasUnreadableOwner, unownedPartitions } = stores;
  // The SQL store may be a copy, or may not exist, so its other facts mean nothing.
  if (doubt) {
    const { code } = doubt.error;
    const message = `a start meets ${code}. ${problemOf(doubt.error)}`;
    const details = { action: doubt.error, causeCode: code };
    yield noOwner === null || doubt.awaitsSetup === true
      ? problem('FAILED', message, details)
      : problem('NO_OWNER', `${NO_OWNER.stopped}, and ${message}`, details);
    return;
  }
  for (const { place, error, ...remedied } of errors) {
    const [name, outages] = PLACES[place];
    // A start would meet the same fault, and its remedy is the one to follow.
    const stopsStart = refusal ?? (noOwner === 'no offset' && remedied.causeCode === 'LETTERS_SCHEMA');
    const follows = stopsStart ? [...outages, 'NO_OWNER' as const] : outages;
    yield problem('QUERY_FAILED', `cannot query ${name}: ${error}`, { follows, ...adviceFor(remedied) });
  }
  yield* failures.map((failure, index) => failed(failure, index, refusal));
  const isTold = refusal && failures[0]?.causeCode === refusal.code;
  const follows = isTold ? (['FAILED'] as const) : [];
  const { waitsFor } = stores;
  if (noOwner === 'repairing') yield repairProblem({ waitsFor });
  else if (noOwner !== null && waitsFor !== undefined)
    yield awaitsTransaction('NO_OWNER', 'the start', waitsFor);
  else if (noOwner === 'not reporting')
    yield problem(
      'OWNER_NOT_REPORTING',
      "a process holds the pipeline's slot or lock, but does not report as its owner",
    );
  else if ((noOwner === 'stopped' || noOwner === 'no offset') && refusal) {
    const message = `${NO_OWNER.stopped}, and a start meets ${refusal.code}. ${problemOf(refusal)}`;
    yield problem('NO_OWNER', message, { action: refusal, causeCode: refusal.code, follows });
  } else if (noOwner !== null) {
    const action = 'If this outlasts a takeover, check that the owner can reach the offset store';
    yield problem('NO_OWNER', NO_OWNER[noOwner], noOwner === 'standbys only' ? { action } : {});
  }
  if (unownedPartitions !== null) yield problem('PARTITIONS_UNOWNED', `no process owns ${unownedPartitions}`);
  if (hasUnreadableOwner)
    yield problem('REPORT_UNREADABLE', 'cannot read the status of the owner, which runs a different release');
}

/** A failed process is reported for a minute. Its remedy may have been followed meanwhile, and must not be offered again. */
function failed(
  failure: StoreFacts['failures'][number],
  index: number,
  refusal: StoreFacts['refusal'],
): Found {
  const { process, error, isOutdated = false, causeCode } = failure;
  const cause = error === null ? '' : `: ${error}`;
  if (index > 0)
    return problem('FAILED', `the pipeline failed earlier on ${process}${cause}`, {
      action: 'See the latest failure',
      causeCode,
      follows: ['FAILED'],
    });
  // The next start would stop at another fault, which comes first.
  const advice =
    refusal && refusal.code !== causeCode ? { action: refusal, causeCode: refusal.code } : adviceFor(failure);
  if (!isOutdated) return problem('FAILED', `the pipeline failed on ${process}${cause}`, advice);
  return problem('FAILED', `the pipeline failed on ${process}, before its offset was last changed${cause}`, {
    action: refusal ?? advise`That may be resolved. Start it with ${strandline('run')}, which checks again`,
    causeCode: refusal?.code ?? causeCode,
  });
}

/** An error's remedy replaces the usual action of its problem. */
function adviceFor({ remedy, commands = [], causeCode }: Remedied = {}): Overrides {
  return { causeCode, ...(remedy !== undefined && { action: { remedy, commands } }) };
}

function* readinessProblems(details: InstanceDetails, facts: ProblemFacts): Generator<Found> {
  const { state, owned, notOpened, offsetsReached } = facts;
  const { source, error } = details;
  if (details.repairing) {
    yield repairProblem(details);
    return;
  }
  if (details.waitsFor !== undefined && state !== 'standby') {
    yield awaitsTransaction(state === 'running' ? 'REOPENING' : 'NOT_RUNNING', 'the start', details.waitsFor);
    return;
  }
  if (state === 'starting' && notOpened !== null) {
    const message = `the pipeline waits to start (${notOpened})`;
    yield problem('NOT_RUNNING', message, adviceFor(details.fault));
    return;
  }
  if (state !== 'running' && state !== 'standby') {
    // Only the code: an error's message may contain a key.
    const code = typeof error?.code === 'string' ? ` (${error.code})` : '';
    const message = `the pipeline is ${state}${code}`;
    yield state === 'failed'
      ? problem('FAILED', message, adviceFor(details.fault))
      : problem('NOT_RUNNING', message);
    return;
  }
  if (notOpened !== null) yield* cannotOpen(notOpened, details.fault);
  else if (details.restarts !== undefined)
    yield problem(
      'REOPENING',
      `the pipeline has started over ${String(details.restarts)} times in quick succession`,
      {
        action:
          'Read its log, and check that the addresses of the source, the SQL store and any inbox lead to the primary, and are not balanced over several servers',
      },
    );
  else if (state === 'running' && !owned)
    yield problem('REOPENING', 'the process lost ownership of the pipeline; reopening');
  if (source?.state === 'reconnecting') yield reconnecting(source.failure, source.failureRemedy);
  else if (source?.readOnly === true)
    yield problem('SOURCE_READ_ONLY', 'the source is read-only and does not replicate: no event can arrive');
  else if (source?.withheld !== undefined)
    yield problem('SOURCE_WITHHOLDING', `the database withholds all events: ${source.withheld}`);
  for (const hazard of [source?.hazard, details.storeHazard])
    if (hazard !== undefined) yield problem('SOURCE_UNSAFE', hazard.problem, { action: hazard });
  if (awaitsInbox(details))
    yield problem('INBOX_UNAVAILABLE', 'an inbox cannot write to its database: its events wait');
  if (!details.offsetsAvailable || !offsetsReached) yield offsetsProblem(details, facts);
}

function offsetsProblem(details: InstanceDetails, { notOpened, offsetsReached }: ProblemFacts): Found {
  const message = details.offsetsAvailable ? 'the offset store is unreachable' : 'the offset cannot be saved';
  if (notOpened?.startsWith('OFFSETS_') === true)
    return problem('OFFSETS_UNREACHABLE', message, { follows: ['REOPENING'] });
  const action = 'Make the SQL store writable: the offset is saved only after its checkpoint';
  const awaitsCheckpoint = offsetsReached && details.sqlStoreUnwritable === true;
  return problem('OFFSETS_UNREACHABLE', message, awaitsCheckpoint ? { action, follows: SQL_STORE } : {});
}

function cannotOpen(code: string | null, fault: InstanceDetails['fault']): Problem[] {
  if (code === null) return [];
  const advice = {
    ...adviceFor(fault ?? { causeCode: code }),
    ...(isServerAway(code, fault?.remedy) && { action: AWAITS_SOURCE }),
  };
  return [problem('REOPENING', `the pipeline failed to open (${code}); retrying`, advice)];
}

/** A server that answers is not called unreachable. */
function reconnecting(code: string | undefined, remedy: Remedy | undefined): Problem {
  if (code === undefined || isServerAway(code, remedy?.remedy))
    return problem('SOURCE_UNREACHABLE', 'the source is unreachable; reconnecting', { causeCode: code });
  const why = code.endsWith('_AUTHENTICATION') ? 'refuses the login' : 'cannot be read';
  return problem('SOURCE_UNREACHABLE', `the source ${why} (${code}); reconnecting`, {
    action: remedy ?? 'Check its server, the network and the credentials',
    causeCode: code,
  });
}

function refusedLogin({ state, details, standbyRefused }: ProblemFacts): Problem[] {
  const own = details?.loginRefused;
  const refusal = own ?? standbyRefused;
  if (refusal === undefined) return [];
  const effects = [
    own !== undefined && state !== 'standby' && 'the owner could not reconnect',
    (standbyRefused !== undefined || state === 'standby') && 'a standby cannot take over',
  ].filter(Boolean);
  const message = `the database refuses new connections (${refusal.causeCode}): ${effects.join(', and ')}`;
  return [problem('LOGIN_REFUSED', message, adviceFor(refusal))];
}

/** @param areKeysBlocked some keys cannot be delivered, which explains a backlog behind them */
function* deliveryProblems(details: InstanceDetails, areKeysBlocked: boolean): Generator<Problem> {
  const { breaker, succeeded, skippedEvents, trends = null } = details;
  const { stalledAfter, stalledFor, breakerOpenFor, failingFor, logGrowingFor, pendingGrowingFor } =
    trends ?? NO_TRENDS;
  const lasts = (duration: number): boolean => duration > 0 && duration >= stalledAfter;
  const advice = isLimited(details, true) ? { action: FIX_IN_TIME } : {};
  if (lasts(breakerOpenFor))
    yield problem(
      'BREAKER_OPEN',
      `handler calls keep failing: the circuit breaker has been open for ${span(breakerOpenFor)}`,
      advice,
    );
  else if (breaker?.state === 'open')
    yield problem('BREAKER_OPEN', 'handler calls keep failing: the circuit breaker is open', {
      ...advice,
      severity: 'warning',
    });
  if (lasts(failingFor) && !lasts(breakerOpenFor))
    yield problem(
      'NOTHING_SUCCEEDS',
      `no event has succeeded for ${span(failingFor)}: events are failing, or waiting as dead letters`,
      adviceWithoutSuccess(details),
    );
  else if (succeeded === 0 && skippedEvents > 1)
    yield problem('NOTHING_SUCCEEDS', `no event has succeeded, and ${String(skippedEvents)} were skipped`, {
      severity: 'warning',
    });
  if (lasts(stalledFor))
    yield problem('STALLED', `no pending event has settled for ${span(stalledFor)}${causesOfStall(details)}`);
  if (lasts(logGrowingFor))
    yield problem('BACKLOG_GROWING', `the backlog in the log has been growing for ${span(logGrowingFor)}`);
  else if (lasts(pendingGrowingFor)) {
    const where =
      details.releasing + details.overflowing > 0 ? 'the window and the dead-letter table' : 'the window';
    const message = `the backlog in ${where} has been growing for ${span(pendingGrowingFor)}`;
    const action = 'Resolve the other warnings first: events are probably collecting behind blocked keys';
    yield problem('BACKLOG_GROWING', message, areKeysBlocked ? { severity: 'warning', action } : {});
  }
}

function adviceWithoutSuccess(details: InstanceDetails): Overrides {
  const { paused, retrying = 0, halted, hung, skippedEvents } = details;
  if (paused === 'operator' || paused === 'replay') return { action: 'End the pause or the replay first' };
  // Too few keys fail to open the breaker. One key alone is more likely to have a bad event.
  const isOutage = retrying > 1 || awaitsBroker(details);
  return isOutage && halted + hung + skippedEvents + parkedKeysOf(details) === 0
    ? adviceInOutage(details)
    : {};
}

/** For an outage that the circuit breaker does not cover. */
function adviceInOutage(details: InstanceDetails): Overrides {
  const isBroker = awaitsBroker(details);
  if (isLimited(details, isBroker)) return { action: FIX_IN_TIME };
  const forBroker = `${NO_ACTION_HERE} while the keys are retried: delivery resumes by itself when the error stops`;
  return { action: isBroker ? forBroker : OUTAGE_OR_BUG };
}

function undelivered(rows: number): Problem {
  return problem('ROWS_UNDELIVERED', `${count(rows, 'outbox row was', 'outbox rows were')} never delivered`);
}

function catchingUp({ pipeline, remaining }: StartFromStatus): Problem {
  const left =
    remaining === null || remaining === 0 ? '' : `: ${count(remaining, 'event')} of its history left`;
  return problem('CATCHING_UP', `the pipeline has not caught up since it started from ${pipeline}${left}`);
}

function causesOfStall({ running, backoff, exhausted, paused }: InstanceDetails): string {
  const causes = [
    running > 0 && `${count(running, 'handler is', 'handlers are')} running`,
    backoff > 0 && `${count(backoff, 'key is', 'keys are')} waiting to retry`,
    exhausted > 0 && `${count(exhausted, 'key is', 'keys are')} waiting to be stored as dead letters`,
    READING_PAUSED[paused ?? ''],
  ].filter(Boolean);
  return causes.length === 0 ? '' : `: ${causes.join(', ')}`;
}

/** Reasons why some keys, or all, are not being delivered. */
function* keyProblems({ details, stores }: ProblemFacts): Generator<Problem> {
  const { pausedBy = null, replayHolds = [] } = stores ?? {};
  if (pausedBy !== null || (stores === undefined && details?.paused === 'operator'))
    yield problem(
      'PAUSED',
      pausedBy === null ? 'an operator has paused the pipeline' : `the pipeline was paused ${pausedBy}`,
    );
  for (const [{ replay, key, at }, ...others] of byReplay(replayHolds)) {
    const keys =
      others.length > 0 ? count(others.length + 1, 'key') : key === null ? 'all keys' : `key ${key}`;
    const message = `the replay ${replay} has held ${keys} since ${at}: live events wait until it has finished`;
    const release = releaseCommand(entryKey(replay, undefined));
    yield problem('REPLAY_HOLD', message, { action: startOrAbandon(advise`run ${release}`, false) });
  }
  if (stores === undefined && details?.paused === 'replay')
    yield problem('REPLAY_HOLD', 'a replay holds all keys: live events wait until it has finished');
  yield* halfRebuiltProblems(stores?.halfRebuilt, details);
  const held = stores?.heldKeys ?? (details === null ? 0 : details.held + details.heldReleased);
  if (held > 0)
    yield problem('KEYS_HELD', `${count(held, 'key')} held: held events wait until they are released`);
  const parked = stores?.parkedKeys ?? (details === null ? 0 : parkedKeysOf(details));
  if (parked > 0)
    yield problem('KEYS_PARKED', `${count(parked, 'key')} parked: parked events are not delivered`);
  if (details === null) return;

  const { halted, full, hung, hungFor, failing, groups } = details;
  if (groups !== undefined)
    yield* groupProblems(groups, stores !== undefined, isLimited(details, groups.hanging === undefined));
  yield* retainedLogProblems(details, stores);
  if (halted > 0) yield problem('KEYS_HALTED', `${count(halted, 'key')} halted: the offset cannot advance`);
  if (full > 0)
    yield problem(
      'DEAD_LETTERS_FULL',
      `${count(full, 'key')} reached the dead-letter limit: the offset cannot advance`,
    );
  if (!details.lettersAvailable)
    yield problem(
      'DEAD_LETTERS_UNREACHABLE',
      'the dead-letter table is unreachable, or refuses the login or a statement: keys that need it wait',
    );
  else if (details.sqlStoreUnwritable === true)
    yield problem(
      'SQL_STORE_UNWRITABLE',
      'the SQL store cannot be written: it is read-only, locked or unreachable, or a privilege is missing',
    );
  if (hung > 0)
    yield problem('HANDLERS_HUNG', `${count(hung, 'handler')} hung, the longest for ${span(hungFor)}`);
  const retrying = failing.filter(({ state }) => state !== 'halted' && state !== 'held');
  const [longest] = retrying;
  if (longest !== undefined) {
    const keys = details.retrying ?? retrying.length;
    const isBrief = longest.age < (details.trends ?? NO_TRENDS).stalledAfter;
    const message = `${details.partial ? 'at least ' : ''}${count(keys, 'key')} failing, the longest for ${span(longest.age)}`;
    yield problem('KEYS_FAILING', message, {
      ...(awaitsBroker(details) && adviceInOutage(details)),
      ...(isBrief && { severity: 'info' }),
    });
  }
}

function* pruneProblems({ prune }: InstanceDetails): Generator<Problem> {
  // Such an error, as that for row security, ends every round before it deletes anything.
  if (prune?.error?.code?.includes('_PRUNE_') === true)
    yield problem(
      'PRUNING_BLOCKED',
      `cannot prune the outbox: ${prune.error.message}`,
      adviceFor(prune.error),
    );
  else if (prune?.remaining !== undefined)
    yield problem('PRUNING_BLOCKED', `cannot prune all of the outbox: ${prune.remaining}`);
}

function* notices(details: InstanceDetails): Generator<Problem> {
  const { breaker, paused, suspecting, releasing, overflowing, heldReleased, lastRepair } = details;
  if (lastRepair !== null && Date.now() - Date.parse(lastRepair.at) < REPAIR_SHOWN_FOR) {
    const { at, code, rows } = lastRepair;
    yield problem(
      'GAP_REPAIRED',
      `a gap in the log (${code}) was repaired at ${at}, with ${count(rows, 'row')} from the table`,
    );
  }
  for (const { code, message } of details.mistakes ?? [])
    yield problem('MISTAKE', `${code}: ${message.replace(/\.$/, '')}`);
  const reading = READING_PAUSED[paused ?? ''];
  if (reading !== undefined) yield problem('READING_PAUSED', reading);
  if (breaker?.state === 'recovering')
    yield problem('BREAKER_RECOVERING', 'the circuit breaker has closed, and delivery is ramping up');
  if (isThrottled(details))
    yield problem('THROTTLED', `the destination asked to wait until ${breaker?.throttledUntil ?? 'now'}`);
  if (suspecting)
    yield problem(
      'CRASH_SEARCH',
      'the process crashed repeatedly: events run one at a time to find the cause',
    );
  if (releasing + overflowing > heldReleased) {
    const keys = count(releasing + overflowing - heldReleased, 'key');
    yield problem(
      'KEYS_CATCHING_UP',
      `${keys} waiting in the dead-letter table or being delivered from there, after an overflow or a retry`,
    );
  }
}
