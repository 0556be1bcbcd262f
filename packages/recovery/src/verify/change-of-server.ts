import {
  advise,
  asSentence,
  isUndeliverable,
  recordedTimeOf,
  REPAIR_STEPS,
  strandline,
  StrandlineError,
  warning,
  type LogReader,
  type LogRecovery,
  type LogStart,
  type OffsetSeed,
  type OutboxEvent,
  type Position,
} from '@strandline/core';
import {
  AlreadySettled,
  errorFields,
  matchRow,
  matchByContent,
  matchByKey,
  inLog,
  isLogPosition,
  loadProgress,
  PipelineError,
  problemOf,
  repairOf,
  type SavedProgress,
} from '@strandline/delivery';
import { wasUndeliverable } from '../history/entries.js';
import { recordsOfId } from '../history/row-matcher.js';
import { hasExpired, planOf } from '../history/spans.js';
import { entriesOf } from '../history/stretches.js';
import { Timeline } from '../history/timeline.js';
import { eventsUntil } from '../repair/unread-ids.js';
import { waitingLetters } from './parked-keys.js';
import { Comparison } from './comparison.js';
import { loadOffset, type CheckedOffset, type VerifyContext } from './context.js';
import { passedBy, type IsPassed } from './late-rows.js';
import type { LogGap, MissingRow } from './report.js';
import { idsReused } from '../history/id-reuse.js';
import { RENUMBER } from './findings.js';

/*
 * A source accepts an offset by the server's signals: its timeline, its GTIDs, the position of its slot. After a failover those
 * can all be right while the log omits commits, or while the same position means another place in it. Unless the server guarantees
 * continuity, the table and the history therefore decide. A log that they refute is given up like a lost one.
 */

/** Events after the offset that are compared with the history. Positions that have shifted show in the first ones. */
const COMPARED_EVENTS = 1_000;

/**
 * The checkpoint names the server of the last owner, also after an operator has set the offset on another one. A repair has
 * compared the table on the server that its offset names.
 */
export async function isUnproven(
  recovery: Pick<LogRecovery, 'isUnproven'> | undefined,
  progress: SavedProgress,
): Promise<boolean> {
  const { offset, owner, behind } = progress;
  const isRepaired = behind === null && repairOf(offset?.watermark) !== null;
  for (const saved of offset === null ? [] : [offset, isRepaired ? null : owner?.checkpoint]) {
    const seed = saved && {
      identity: saved.identity,
      watermark: repairOf(saved.watermark)?.log ?? saved.watermark,
    };
    if (seed && (await recovery?.isUnproven?.(seed)) === true) return true;
  }
  return false;
}

const RUN_VERIFY = warning(
  'PIPELINE_LOG_INCOMPLETE',
  advise`Run ${strandline('verify')}, which lists any missed rows.`,
);

/** Null if the server needs no check, or the log has passed it. The source may still find that the log begins too late. */
export async function refuteLog(
  context: VerifyContext,
  before: 'start' | 'repair',
): Promise<PipelineError | null> {
  if (!(await isUnproven(context.recovery, await loadProgress(context.config)))) return null;
  let problem: string | null;
  try {
    problem = await checkLog(context, before);
  } catch (error) {
    // A server that has no replication slot to spare may never get one.
    if (!(error instanceof StrandlineError) || (error.transient && error.code !== 'PG_SLOT_LIMIT'))
      throw error;
    if (context.recovery.gapOf(error) === null)
      context.log.warn(
        { err: errorFields(error), ...RUN_VERIFY },
        'the server has changed, and its log cannot be checked; run verify',
      );
    return null;
  }
  return problem === null
    ? null
    : new PipelineError(
        'PIPELINE_LOG_INCOMPLETE',
        `The server has changed, and its log does not continue the saved offset: ${problem}.`,
        asSentence(REPAIR_STEPS),
      );
}

export function asGap(refutation: StrandlineError, kind: LogGap['kind']): LogGap {
  return { kind, code: refutation.code, problem: problemOf(refutation) };
}

/** The first events that the log has after the offset, by id. */
interface FirstEvents {
  readonly events: ReadonlyMap<string, OutboxEvent>;
  readonly after: Position;
  readonly through: Position;
  /** The source knows that the log begins after the offset. */
  readonly followsGap: boolean;
}

async function checkLog(context: VerifyContext, before: 'start' | 'repair'): Promise<string | null> {
  const { config, source, pipeline, signal, log } = context;
  const opening = { pipeline, signal, log };
  const checked = await loadOffset(context);
  const offset = inLog(checked);
  const first = await readFirstEvents(context, offset);
  const timeline = await Timeline.read({ ...config, opening }, await source.inspect(opening));
  const shifted = await findShifted(context, timeline, first, checked);
  if (shifted !== null) return `row ${shifted} is not where it was on the former server`;
  if (first.followsGap && first.events.size === 0) return null;
  const comparison = new Comparison(context, { isStrict: true });
  try {
    const { report, gaps, serverDoubt } = await comparison.run(undefined);
    // The rows of a covered gap are in a snapshot or in the running repair, so it explains no missing row.
    const hasOpenGap = gaps.some(({ isCovered }) => !isCovered);
    // An operator who has set the offset on this server has passed over the missing rows.
    const isSkipped = hasOpenGap && !(await context.recovery.isUnproven(offset));
    const isPassed = passedBy(timeline, offset.watermark);
    let unexplained = 0;
    for await (const page of comparison.missing()) {
      const rows = await unskipped(context, page, isPassed);
      // The missing rows of a gap precede the log, so none of them follows an event of its key there.
      const [late] =
        report.gap !== null || hasOpenGap
          ? await sortedAfter(context, rows, [...first.events.values()], 'one of its key')
          : rows;
      // A start obeys the operator. A repair would deliver such a row before the earlier event of its key.
      if (late !== undefined && (!isSkipped || before === 'repair')) return `it omits row ${late.id}`;
      // Those that an operator has passed over long ago must not refute every later server.
      const [newest] =
        report.gap === null && hasOpenGap && !isSkipped
          ? await sortedAfter(context, rows, comparison.recent.slice(-COMPARED_EVENTS), 'all')
          : [];
      if (newest !== undefined) return `it omits row ${newest.id}`;
      unexplained += rows.length;
    }
    if (report.gap !== null) return null;
    if (serverDoubt !== null) {
      log.warn(idsReused(RENUMBER), serverDoubt.problem.replace(RENUMBER.remedy, '').trim());
      await timeline.notes.setDoubt('reused ids', serverDoubt, { isAccepted: false });
    }
    if (unexplained === 0)
      log.info(
        { rows: report.rows, isBounded: comparison.isBounded },
        'the server has changed, and its log has passed the check',
      );
    else
      log.warn(
        { missing: unexplained, ...RUN_VERIFY },
        'the server has changed, and the missing rows seem to be those of an earlier gap; run verify',
      );
    return null;
  } finally {
    await comparison.close();
  }
}

async function readFirstEvents(context: VerifyContext, offset: OffsetSeed): Promise<FirstEvents> {
  const { source, recovery, outbox, pipeline, signal, log } = context;
  const open = (from: LogStart): Promise<LogReader> => source.reader({ pipeline, signal, log, from });
  let followsGap = false;
  await using reader = await open({ after: offset.watermark, identity: offset.identity }).catch(
    async (error: unknown) => {
      if (recovery.gapOf(error) !== 'lost' || (await recovery.relate?.(offset))?.kind === 'unrelated')
        throw error;
      followsGap = true;
      return open('earliest');
    },
  );
  // After opening: see `readToEnd`.
  let through = await outbox.logEnd();
  const events = new Map<string, OutboxEvent>();
  for await (const page of eventsUntil(reader, through, signal)) {
    for (const event of page) events.set(event.id, events.get(event.id) ?? event);
    if (events.size < COMPARED_EVENTS) continue;
    through = page.at(-1)?.position ?? through;
    break;
  }
  return { events, after: reader.start, through, followsGap };
}

/**
 * Without the rows that an operator has skipped: undeliverable ones, and unsettled ones that the offset has passed. A row that is
 * missing although its id is settled is another row than the recorded one.
 */
async function unskipped(
  { history, pipeline }: VerifyContext,
  rows: readonly MissingRow[],
  isPassed: IsPassed,
): Promise<readonly MissingRow[]> {
  const recorded = await history.lookUp(
    pipeline,
    rows.map(({ id }) => id),
    { entries: true },
  );
  return rows.filter(({ id, undeliverable }) => {
    const { pending = false, entries = [] } = recorded.get(id) ?? {};
    return undeliverable === null && !(pending && isPassed(entries));
  });
}

/** The rows that their table sorts after some others. */
async function sortedAfter(
  { outbox }: VerifyContext,
  rows: readonly MissingRow[],
  others: readonly Pick<OutboxEvent, 'id' | 'key'>[],
  after: 'all' | 'one of its key',
): Promise<readonly MissingRow[]> {
  const tables = await outbox.orderValues([...rows, ...others].map(({ id }) => id));
  return tables.flatMap(({ columns: [column], rows: values }) => {
    const valueOf = (id: string): bigint | undefined => values.get(id)?.[column?.name ?? ''];
    const sorted = others.flatMap(({ id, key }) =>
      valueOf(id) === undefined ? [] : { key, value: valueOf(id) ?? 0n },
    );
    return rows.filter(({ id, key }) => {
      const own = valueOf(id);
      if (own === undefined) return false;
      return after === 'all'
        ? sorted.every(({ value }) => value < own) && (sorted.length > 0 || others.length === 0)
        : sorted.some((other) => other.key === key && other.value < own);
    });
  });
}

/** The id of an event just after the offset that the log and the SQL store have in different places. */
async function findShifted(
  context: VerifyContext,
  timeline: Timeline,
  { events, after: start, through }: FirstEvents,
  offset: CheckedOffset,
): Promise<string | null> {
  const [{ history, pipeline }, { compare }] = [context, timeline];
  // A dead letter can be stored before its event is recorded.
  for (const { event: stored, checksum } of await waitingLetters(context)) {
    const event = events.get(stored.id);
    if (event === undefined) continue;
    const verdict = matchRow({ key: stored.key, checksum }, event, { sameStrand: true });
    // Unknown is an undeliverable row. Its transaction tells it from a new row with its id.
    const isSame =
      verdict === 'unknown' ? event.transaction.id === stored.transaction.id : verdict === 'same';
    if (isSame && isLogPosition(stored.position) && compare(event.position, stored.position) !== 0)
      return event.id;
  }
  const steps = timeline.steps.filter(({ generation, isTable }) => generation === 0 && !isTable);
  const confirmed = new Set<string>();
  const hasEventAt = (at: Position): boolean =>
    [...events.values()].some(({ position }) => compare(position, at) === 0);
  for (const step of steps) {
    const after = compare(step.start, start) < 0 ? start : step.start;
    const stretch = { step, after, through: compare(step.end, through) < 0 ? step.end : through };
    for await (const page of entriesOf(timeline, stretch, { content: false })) {
      for (const entry of page) {
        const event = events.get(entry.id);
        // A second row with the same id, after the ids have started over, is not among the events.
        if (confirmed.has(entry.id)) continue;
        // An undeliverable row has another id if the mapping has been corrected since, so any event in its place will do.
        if (event === undefined && wasUndeliverable(entry) && hasEventAt(entry.position)) continue;
        if (event === undefined || compare(event.position, entry.position) !== 0) return entry.id;
        confirmed.add(entry.id);
      }
    }
  }
  const others = [...events.values()].filter(({ id }) => !confirmed.has(id));
  const recorded = await history.lookUp(
    pipeline,
    others.map(({ id }) => id),
    { entries: true },
  );
  // The rows of a repair precede the position where its log continues. Those of a snapshot can be in the log too.
  const repairs = timeline.steps.filter(
    (step) =>
      step.generation === 0 && step.isTable && planOf(step.span) !== null && compare(step.start, start) <= 0,
  );
  // From here on, unknown does not refute the log.
  const isRepeated = (event: OutboxEvent): boolean =>
    recorded
      .get(event.id)
      ?.entries?.some(
        (entry) =>
          matchRow(entry, event) === 'same' &&
          (repairs.some(({ span }) => span.id === entry.span) ||
            steps.some((step) => step.span.id === entry.span && compare(entry.position, step.end) <= 0)),
      ) === true;
  // An expired entry leaves no position. Its event precedes the offset if it committed before a part of the history that does.
  const emptied = steps.filter(({ span }) => hasExpired(span) && compare(span.after, start) <= 0);
  const isExpiredRepeat = (event: OutboxEvent): boolean =>
    matchByContent({ checksum: recorded.get(event.id)?.expiredChecksum }, event, { exactText: true }) ===
      'same' && emptied.some(({ span }) => recordedTimeOf(event.transaction) < (span.since ?? ''));
  // A settled range also spans positions without events. An event that has shifted into one would be passed over. Ranges beyond the
  // checkpoint do not count: the history may lack their events, and a start on a new server drops them.
  const ranges = [offset, offset.former?.carried ?? offset.saved ?? offset].map(
    (one) => new AlreadySettled(inLog(one), compare),
  );
  const isRecorded = ({ id, key, transaction }: OutboxEvent): boolean => {
    const known = recorded.get(id);
    const isRemapped = transaction.commitTime < timeline.notes.keysChangedAt;
    return (
      known !== undefined &&
      (isRemapped || recordsOfId(id, known).some((record) => matchByKey(record, key) !== 'other'))
    );
  };
  const isPassedOver = (event: OutboxEvent): boolean =>
    !isRecorded(event) && !isUndeliverable(event) && ranges.every((one) => one.covers(event.position));
  return (
    others.find((event) => isRepeated(event) || isExpiredRepeat(event) || isPassedOver(event))?.id ?? null
  );
}
