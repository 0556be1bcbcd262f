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
/** The most causes that are printed. The owner's lists of keys are as long. */
const LISTED = 10;

/** These are no reason to exit with 1, but they explain why events are late, or ask for a change. */
const SHOWN_NOTICES = ['THROTTLED', 'GROUPS_THROTTLED', 'MISTAKE', 'CRASH_SEARCH', 'GAP_REPAIRED'];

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

/** Two lines for a healthy pipeline. What is wrong follows, and with `verbose` the internals. */
export function statusText(report: StatusReport, colors: Ansis, verbose = false): string {
  const details = detailsOf(report);
  const problems = rootCausesOf(report.problemDetails, details).filter(
    ({ severity, code }) => severity !== 'info' || SHOWN_NOTICES.includes(code),
  );
  return [
    `${colors.bold(printable(report.pipeline))}  ${ownerText(report, colors)}\n`,
    `  ${printable(summaryOf(report))}\n`,
    ...problems.map((problem) => problemText(problem, colors)),
    ...(verbose || problems.some(({ code }) => code.startsWith('GROUPS_')) ? groupsOf(details) : []),
    ...stuckText(report, verbose),
    factsTable([
      ...(verbose || details?.startFrom?.omissions.length ? startOf(details) : []),
      ...(verbose || details?.prune?.error ? pruneOf(details) : []),
    ]),
    ...section('pruning is held back by', details?.prune?.heldBack ?? [], ({ who, why }) => [who, why]),
    ...section('to resume pruning', pruneRemedyOf(details), (line) => [line]),
    ...(verbose ? internalsOf(report) : []),
  ].join('');
}

/** `lag 3 events, 0.2 s (key 42); 2800 succeeded, 1 parked since the takeover` */
function summaryOf(report: StatusReport): string {
  const details = detailsOf(report);
  const { oldest, startFrom } = details ?? {};
  const { skipped = 0 } = report.letters ?? {};
  return [
    `lag ${lagText(report, false)}${oldest ? ` (key ${oldest.key})` : ''}`,
    ...(details === null ? [] : [eventsText(details)]),
    ...(skipped === 0 ? [] : [`${amount(skipped, 'skipped event')} in the dead-letter table`]),
    ...(startFrom?.caughtUpAt ? [`caught up with ${startFrom.pipeline}`] : []),
  ].join('; ');
}

function internalsOf(report: StatusReport): string[] {
  const { owners, standbys, others, bookmarks } = report;
  const details = detailsOf(report);
  return [
    factsTable([
      ...sharingOf(owners),
      ...standbys.map((one) => ['standby', instanceText(one)] as const),
      ...others.map((one) => [one.state, instanceText(one)] as const),
      ['saved', savedOf(report)],
      ['lag', lagText(report, true)],
      ...(details === null ? [] : workOf(details)),
      ...(details?.breaker ? [['breaker', breakerText(details.breaker)] as const] : []),
      ...lettersOf(report),
      ...repairsOf(details),
      ['bookmarks', bookmarks === null ? UNKNOWN : String(bookmarks)],
    ]),
    ...section('types', details?.types ?? [], ({ type, handled, filtered, ignored }) => [
      visible(type ?? '(no type)'),
      `${String(handled)} handled`,
      `${String(filtered)} filtered`,
      `${String(ignored)} ignored`,
    ]),
    ...(details === null ? [] : busyKeys(details)),
  ];
}

function factsTable(facts: readonly (readonly [string, string])[]): string {
  return table(facts.map(([name, text]) => [`  ${name}`, text]));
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

function ownerText({ owners, standbys }: StatusReport, colors: Ansis): string {
  const [owner] = owners;
  const spare = standbys.length === 0 ? '' : `, ${amount(standbys.length, 'standby')}`;
  if (owner === undefined) return colors.red('no known owner') + spare;
  const where = isSharing(owner.details)
    ? `in ${amount(owners.length, 'process', 'processes')}`
    : `on ${printable(instanceText(owner))}`;
  return `${colors.green(printable(owner.state))} ${where}${spare}`;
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

/** Without `all`, the size of the log appears only if the number of events is not known. */
function lagText({ lag, log, ...report }: StatusReport, all: boolean): string {
  const { events, moreEvents, bytes, seconds } = lag;
  const retained = log?.retainedBytes ?? null;
  const known = events === null ? `events ${UNKNOWN}` : amount(events, 'event');
  // A log that measures lag in records has no byte count.
  const hasBytes = bytes !== null || (detailsOf(report)?.source?.lagEvents ?? null) === null;
  return [
    events !== null && moreEvents ? `${known} or more` : known,
    ...(hasBytes && (all || events === null || moreEvents)
      ? [bytes === null ? `bytes ${UNKNOWN}` : `${bytesText(bytes)} of log`]
      : []),
    seconds === null ? `time ${UNKNOWN}` : durationText(seconds),
    ...(retained === null || !all ? [] : [`${bytesText(retained)} retained by the server`]),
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

/** One block for each cause. A count is exact unless the report lacks some keys of that state, and a line then says how many. */
function stuckText(report: StatusReport, verbose: boolean): string[] {
  const { pipeline, stuckCauses, heldKeys, parkedKeys } = report;
  const details = detailsOf(report);
  const listed = stuckCauses.slice(0, LISTED);
  const count = (causes: typeof stuckCauses, state: string): number =>
    causes.reduce((sum, one) => sum + (one.state === state ? one.count : 0), 0);
  const inConsole = 'the console lists them';
  const totals = new Map<string, readonly [total: number, where: string]>([
    ['parked', [parkedKeys ?? 0, commandHint(pipeline, 'dead-letters', 'list')]],
    ['held', [heldKeys?.count ?? 0, commandHint(pipeline, 'keys', 'list')]],
    ['halted', [details?.halted ?? 0, inConsole]],
    ['retrying', [details?.retrying ?? 0, inConsole]],
    ['hung', [details?.hung ?? 0, inConsole]],
  ]);
  // A key has one state here, so a few that a total counts may be listed under another. Only a full list can lack keys.
  const totalOf = (state: string): number =>
    Math.max(count(stuckCauses, state), report.stuckKeys.length < LISTED ? 0 : (totals.get(state)?.[0] ?? 0));
  const blocks = listed.map((one) => {
    const least = totalOf(one.state) > count(stuckCauses, one.state) ? 'at least ' : '';
    const names = [...one.others.slice(0, 3).map(visible), ...(one.count > 4 ? ['…'] : [])].join(', ');
    const more = `, and ${least}${String(one.count - 1)} more with this cause: ${names}`;
    return waitText(one, '  ', one.count === 1 ? '' : more);
  });
  const rests = [...new Set(stuckCauses.map(({ state }) => state))].flatMap((state) => {
    const rest = totalOf(state) - count(listed, state);
    const where = totals.get(state)?.[1] ?? inConsole;
    return rest === 0 ? [] : `  (and ${amount(rest, `more ${state} key`)}: ${where})\n`;
  });
  const others = verbose ? report.stuckKeys.filter(({ key }) => !listed.some((one) => one.key === key)) : [];
  return [...blocks, ...others.map((one) => waitText(one, '  ')), ...rests];
}

function problemText({ severity, message, action, error }: RootCause, colors: Ansis): string {
  const what = printable(message).replace(/\.$/, '');
  const cause = error === null ? [] : [`Cause: ${printable(error)}`];
  const lines = [what, ...cause, ...printableLines(action)];
  return `  ${severity === 'info' ? ' ' : colors.red('!')} ${lines.join(lines.length === 2 ? '. ' : '\n    ')}\n`;
}

function section<T>(name: string, items: readonly T[], row: (item: T) => string[]): string[] {
  if (items.length === 0) return [];
  return [`  ${name}:\n`, table(items.map((item) => ['   ', ...row(item)]))];
}

/** Distinguishes delivered events from merely settled ones. */
function eventsText({ succeeded, parkedEvents, skippedEvents, filtered, ignored }: InstanceDetails): string {
  const others = Object.entries({ parked: parkedEvents, skipped: skippedEvents, filtered, ignored })
    .filter(([, count]) => count > 0)
    .map(([outcome, count]) => `, ${String(count)} ${outcome}`);
  return `${amount(succeeded, 'event')} succeeded${others.join('')} since the takeover`;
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
