import { bytesText, durationText } from '@strandline/core';
import {
  detailsOf,
  parkedKeysOf,
  rootCausesOf,
  type Instance,
  type InstanceDetails,
  type RootCause,
} from '@strandline/pipeline';
import type { Ansis } from 'ansis';
import { waitText } from '../../output/key-wait.js';
import { amount, commandHint, printable, printableLines, table, visible } from '../../output/text.js';
import type { StatusReport } from '../../inspect/report.js';
import { partitionsText } from '../../inspect/store-facts.js';

const UNKNOWN = 'unknown';
const LONGEST_POSITION = 60;
const LISTED_KEYS = 10;

const PAUSES: Readonly<Record<string, string>> = {
  window: 'the window is full of unsettled events',
  handlers: 'the handlers are slower than the log',
  key: 'a key has reached its limit of queued events (maxPerKey), or is parked or held while its column has a new type',
  offsets: 'too many settled events are unsaved: the offset store is unreachable',
  operator: 'the pipeline is paused: no handler starts',
  replay: 'a replay holds all keys: no live handler starts',
};

const PRUNING: Readonly<Record<string, string>> = {
  waiting: 'waiting for pipelines to settle old rows',
  elsewhere: 'another process is pruning',
  failed: 'will retry in the next round',
};

export function statusText(report: StatusReport, colors: Ansis): string {
  const { pipeline, owners, standbys, others, bookmarks, stuckKeys, problemDetails } = report;
  const details = detailsOf(report);
  const facts: (readonly [string, string])[] = [
    ...sharingOf(owners),
    ...standbys.map((one) => ['standby', instanceText(one)] as const),
    ...others.map((one) => [one.state, instanceText(one)] as const),
    ['saved', savedOf(report)],
    ['lag', lagText(report)],
    ...(details === null ? [] : [...workOf(details), ...deliveryFacts(details)]),
    ...lettersOf(report),
    ...pruneOf(details),
    ...repairsOf(details),
    ...startOf(details),
    ['bookmarks', bookmarks === null ? UNKNOWN : String(bookmarks)],
  ];
  return [
    `${colors.bold(printable(pipeline))}  ${ownerText(owners, colors)}\n`,
    table(facts.map(([name, text]) => [`  ${name}`, text])),
    ...section('types', details?.types ?? [], ({ type, handled, filtered, ignored }) => [
      visible(type ?? '(no type)'),
      `${String(handled)} handled`,
      `${String(filtered)} filtered`,
      `${String(ignored)} ignored`,
    ]),
    ...groupsOf(details),
    ...(details === null ? [] : busyKeys(details)),
    ...section('held back by', details?.prune?.heldBack ?? [], ({ who, why }) => [who, why]),
    ...section('to resume pruning', pruneRemedyOf(details), (line) => [line]),
    ...stuckKeys.map((one) => waitText(one, '  ')),
    ...moreKeys(report),
    ...rootCausesOf(problemDetails, details).flatMap((problem) => problemLines(problem, colors)),
  ].join('');
}

function groupsOf(details: InstanceDetails | null): string[] {
  const { active = 0, listed = [] } = details?.groups ?? {};
  const title =
    listed.length < active
      ? `groups (${String(listed.length)} of ${String(active)} with a backlog)`
      : 'groups';
  return section(
    title,
    listed,
    ({ group, state, events, storedEvents, running, oldestCommit, throttledUntil }) => [
      visible(group || '(no group)'),
      state === 'throttled' ? `throttled until ${throttledUntil ?? 'now'}` : state,
      `${amount(events, 'event')}${storedEvents === 0 ? '' : ` and ${String(storedEvents)} stored`}`,
      `${String(running)} running`,
      `oldest ${durationText(Math.max(0, Math.round((Date.now() - Date.parse(oldestCommit)) / 1_000)))}`,
    ],
  );
}

function repairsOf(details: InstanceDetails | null): (readonly [string, string])[] {
  if (!details?.lastRepair) return [];
  const { at, code, rows } = details.lastRepair;
  return [['repairs', `${String(details.repairs)}, the last at ${at}: ${amount(rows, 'row')} after ${code}`]];
}

function startOf(details: InstanceDetails | null): (readonly [string, string])[] {
  if (details?.startFrom === undefined) return [];
  const { pipeline, caughtUpAt, events, remaining, omissions } = details.startFrom;
  const progress =
    caughtUpAt === null
      ? `catching up, ${String(remaining)} of ${amount(events ?? 0, 'event')} left`
      : `caught up at ${caughtUpAt}`;
  const lacks = omissions.length === 0 ? '' : `, incomplete: ${omissions.join(' ')}`;
  return [['start', `from ${pipeline}: ${progress}${lacks}`]];
}

function ownerText(owners: readonly Instance[], colors: Ansis): string {
  const [owner] = owners;
  if (owner === undefined) return colors.red('no known owner');
  const { state, epoch, details } = owner;
  if (isSharing(details))
    return `${colors.green(printable(state))} in ${amount(owners.length, 'process', 'processes')}`;
  return `${colors.green(printable(state))} on ${printable(instanceText(owner))}, epoch ${String(epoch)}`;
}

function isSharing(details: InstanceDetails | null): details is InstanceDetails & { partitions: number[] } {
  return (details?.partitions ?? null) !== null;
}

/** One row for each process, with its partitions. */
function sharingOf(owners: readonly Instance[]): (readonly [string, string])[] {
  return owners.flatMap((one) => {
    const { state, details } = one;
    return isSharing(details)
      ? [[state, `${partitionsText(details.partitions)}: ${instanceText(one)}`] as const]
      : [];
  });
}

function instanceText({ host, pid, startedAt }: Instance): string {
  return `${host} (pid ${String(pid)}) since ${startedAt}`;
}

function savedOf({ offset, isElsewhere, unasked }: StatusReport): string {
  if (offset !== null) return `${isElsewhere ? 'for another database: ' : ''}${savedText(offset)}`;
  return unasked.some(({ place }) => place === 'offsets') ? UNKNOWN : 'nothing yet';
}

function savedText({ watermark, age, completedRuns, epoch }: NonNullable<StatusReport['offset']>): string {
  const runs = completedRuns === 0 ? '' : `, ${amount(completedRuns, 'settled range')} above it`;
  return `${shortened(watermark)}, ${durationText(age)} ago, epoch ${String(epoch)}${runs}`;
}

/** With GTIDs a position can be longer than a terminal is wide; JSON has all of it. */
function shortened(position: string): string {
  return position.length <= LONGEST_POSITION ? position : `${position.slice(0, LONGEST_POSITION)}…`;
}

function lagText({ lag, log, ...report }: StatusReport): string {
  const { events, moreEvents, bytes, seconds } = lag;
  const retained = log?.retainedBytes ?? null;
  const known = events === null ? `events ${UNKNOWN}` : amount(events, 'event');
  return [
    events !== null && moreEvents ? `${known} or more` : known,
    // A log that measures lag in records has no byte count.
    ...(bytes === null && (detailsOf(report)?.source?.lagEvents ?? null) !== null
      ? []
      : [bytes === null ? `bytes ${UNKNOWN}` : `${bytesText(bytes)} of log`]),
    seconds === null ? `time ${UNKNOWN}` : durationText(seconds),
    ...(retained === null ? [] : [`${bytesText(retained)} retained by the server`]),
  ].join(', ');
}

function workOf(details: InstanceDetails): (readonly [string, string])[] {
  const { source, paused, suspecting, settledBefore, watermarkAge, rates, oldest } = details;
  const { running, stuck, backoff, exhausted, halted, held, strands } = details;
  // A key that has overflowed is failing or held all the same.
  const { retryingStored = 0, heldReleased } = details;
  const stored = retryingStored + heldReleased;
  const waiting = Math.max(0, strands - running - stuck - backoff - exhausted - halted - held);
  const counts = [
    `${amount(details.unsettled, 'event')} of ${amount(strands, 'key')}${stored === 0 ? '' : ` in memory, and ${amount(stored, 'key')} in the dead-letter table`}`,
    `${amount(running + stuck, 'key')} in flight${stuck === 0 ? '' : ` (${String(stuck)} stuck)`}`,
    `${String(waiting)} waiting`,
    `${String(backoff + retryingStored)} retrying`,
    ...(exhausted === 0 ? [] : [`${String(exhausted)} out of attempts`]),
    ...(halted === 0 ? [] : [`${String(halted)} halted`]),
    ...(held + heldReleased === 0 ? [] : [`${String(held + heldReleased)} held`]),
  ];
  return [
    ['log', source === null ? UNKNOWN : sourceText(source)],
    ...(paused === null ? [] : [['paused', PAUSES[paused] ?? paused] as const]),
    ['work', counts.join(', ')],
    ...(suspecting
      ? [['suspects', 'events run one at a time, to find the one that crashes the process'] as const]
      : []),
    ...(rates === null
      ? []
      : [['rate', `${String(rates.admitted)}/s read, ${String(rates.settled)}/s settled`] as const]),
    ...(settledBefore === null || watermarkAge === null
      ? []
      : [['watermark', `committed before ${settledBefore}: ${durationText(watermarkAge)} ago`] as const]),
    ...(oldest === null
      ? []
      : [['oldest', `event ${oldest.id} of key ${oldest.key}, ${durationText(oldest.age)}`] as const]),
  ];
}

function sourceText({
  state,
  lagBytes,
  lagEvents,
  reconnects,
}: NonNullable<InstanceDetails['source']>): string {
  return [
    state,
    ...(lagBytes === null ? [] : [`${bytesText(lagBytes)} to read`]),
    ...(lagEvents === null ? [] : [`${amount(lagEvents, 'record')} to read`]),
    ...(reconnects === 0 ? [] : [amount(reconnects, 'reconnect')]),
  ].join(', ');
}

function lettersOf({ letters, parkedKeys, ...report }: StatusReport): (readonly [string, string])[] {
  const details = detailsOf(report);
  const keys = [
    [parkedKeys ?? (details === null ? 0 : parkedKeysOf(details)), 'parked'],
    [details?.releasing ?? 0, 'being delivered'],
    [details?.overflowing ?? 0, 'overflowing'],
  ] as const;
  const counts = [
    ...(letters === null
      ? []
      : [
          `${amount(letters.waiting, 'dead letter')} waiting in ${amount(letters.keys, 'key')}`,
          amount(letters.skipped, 'skipped event'),
        ]),
    ...keys.flatMap(([count, state]) => (count === 0 ? [] : `${amount(count, 'key')} ${state}`)),
  ];
  const isMoving = keys.some(([count, state]) => count > 0 && state !== 'parked');
  return counts.length === 0 ? [] : [[isMoving ? 'stored' : 'parked', counts.join(', ')]];
}

function pruneOf(details: InstanceDetails | null): (readonly [string, string])[] {
  const prune = details?.prune ?? null;
  if (prune === null) return [];
  const { outbox, state, rowsDeleted, partitionsDropped, candidates, oldest, paused, error } = prune;
  const text = [
    `${outbox ?? 'outbox'}: ${PRUNING[state] ?? state}`,
    `${amount(rowsDeleted, 'row')} deleted`,
    ...(partitionsDropped === 0 ? [] : [`${amount(partitionsDropped, 'partition')} dropped`]),
    ...(candidates === 0 ? [] : [`${amount(candidates, 'old row')} held back`]),
    ...(oldest === null ? [] : [`oldest from ${oldest}`]),
    ...(paused === null ? [] : [`pausing: ${paused}`]),
    ...(error === null ? [] : [`failed: ${error.code === null ? '' : `${error.code}: `}${error.message}`]),
  ].join(', ');
  return [['prune', text]];
}

function pruneRemedyOf(details: InstanceDetails | null): string[] {
  const remedy = details?.prune?.error?.remedy;
  return remedy === undefined ? [] : printableLines(remedy);
}

/** In an outage every key is slow and has a backlog, so these lists would only name its victims. */
function busyKeys({ turns, hot, partial, outageError }: InstanceDetails): string[] {
  if (outageError !== undefined) return [];
  return [
    ...section('slowest', turns, ({ key, id, attempt, age, stuck }) => [
      key,
      `event ${id}`,
      `attempt ${String(attempt)}`,
      `for ${durationText(age)}${stuck ? ', stuck' : ''}`,
    ]),
    ...section('hottest', hot, ({ key, events }) => [key, amount(events, 'event')]),
    ...(partial ? ['  (only the oldest live keys were inspected)\n'] : []),
  ];
}

/** Each list of the report ends at ten keys. The problems have the true numbers. */
function moreKeys({ pipeline, stuckKeys, heldKeys, parkedKeys }: StatusReport): string[] {
  const more = (count: number, state: string, command: string): string[] => {
    const rest = count - stuckKeys.filter((one) => one.state === state).length;
    return count > LISTED_KEYS && rest > 0
      ? [`  (and ${amount(rest, `more ${state} key`)}: ${command})\n`]
      : [];
  };
  return [
    ...more(parkedKeys ?? 0, 'parked', commandHint(pipeline, 'dead-letters', 'list')),
    ...more(heldKeys?.count ?? 0, 'held', commandHint(pipeline, 'keys', 'list')),
  ];
}

/** A rate limit or a mistake is no reason to exit with 1, but it is the reason why nothing arrives. */
function problemLines({ code, severity, message, action, error }: RootCause, colors: Ansis): string[] {
  if (severity === 'info' && !['THROTTLED', 'GROUPS_THROTTLED', 'MISTAKE'].includes(code)) return [];
  const what = printable(message).replace(/\.$/, '');
  const cause = error === null ? [] : [`Cause: ${printable(error)}`];
  const lines = [what, ...cause, ...printableLines(action)];
  return [
    `  ${severity === 'info' ? ' ' : colors.red('!')} ${lines.join(lines.length === 2 ? '. ' : '\n    ')}\n`,
  ];
}

function section<T>(name: string, items: readonly T[], row: (item: T) => string[]): string[] {
  if (items.length === 0) return [];
  return [`  ${name}:\n`, table(items.map((item) => ['   ', ...row(item)]))];
}

/** The status lines that distinguish delivered events from merely settled ones. */
function deliveryFacts(details: InstanceDetails): (readonly [string, string])[] {
  const { succeeded, parkedEvents, skippedEvents, breaker } = details;
  const counts = `${String(succeeded)} succeeded, ${String(parkedEvents)} parked, ${String(skippedEvents)} skipped`;
  const filtered = details.filtered > 0 ? `, ${String(details.filtered)} filtered` : '';
  const ignored = details.ignored > 0 ? `, ${String(details.ignored)} ignored` : '';
  const facts: (readonly [string, string])[] = [
    ['events', `${counts}${filtered}${ignored} since the takeover`],
  ];
  if (breaker !== null) facts.push(['breaker', breakerText(breaker)]);
  return facts;
}

function breakerText({
  state,
  since,
  nextProbeAt,
  throttledUntil,
}: NonNullable<InstanceDetails['breaker']>): string {
  return [
    since === null ? state : `${state} since ${since}`,
    ...(nextProbeAt === null ? [] : [`next probe at ${nextProbeAt}`]),
    ...(throttledUntil === null ? [] : [`the destination asked to wait until ${throttledUntil}`]),
  ].join(', ');
}
