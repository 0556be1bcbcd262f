import {
  advise,
  asSentence,
  givingUp,
  isUndeliverable,
  joined,
  keyChecksumOf,
  recordedTimeOf,
  REPAIR_STEPS,
  strandline,
  type StrandlineError,
  type LogReader,
  type LogRecovery,
  type LogStart,
  type OffsetSeed,
  type OutboxEvent,
  type Position,
} from '@strandline/core';
import {
  AlreadySettled,
  decodeProgress,
  differs,
  fingerprintOf,
  isIdentical,
  inLog,
  isLogPosition,
  loadProgress,
  PipelineError,
  problemOf,
  repairOf,
  type SavedProgress,
} from '@strandline/delivery';
import { checksumOf, recordsOfId, wasUndeliverable } from '../history/entries.js';
import { hasExpired, planOf } from '../history/spans.js';
import { entriesOf } from '../history/stretches.js';
import { Timeline } from '../history/timeline.js';
import { stretchesOf } from '../coverage/divide.js';
import { eventsUntil, readIds } from '../repair/unread-ids.js';
import { IdJoin } from '../support/id-join.js';
import { waitingLetters } from './parked-keys.js';
import { Comparison } from './comparison.js';
import { isInSnapshot, loadOffset, type CheckedOffset, type VerifyContext } from './context.js';
import { passedBy, type IsPassed } from './late-rows.js';
import type { LogGap, MissingRow } from './report.js';

/*
 * Checks that the log of a new server continues the saved offset.
 *
 * A source accepts an offset by the server's signals: its timeline, its GTIDs, the position of its slot. After a
 * failover those can all be right while the log is wrong in one of two ways:
 *
 * - The log omits commits. The pipeline has delivered the events 1 and 2, and the table has the rows 1 to 4, but the
 *   new log has only 4 after the offset. Continuing would lose event 3.
 * - Positions have shifted. Event 2 was at position 20 on the former server, and is at 25 on this one. An offset of 20
 *   would repeat it, and a shift in the other direction would skip an event.
 *
 * So unless the server guarantees continuity, the log is compared with the table and the history. A log that fails this
 * check is _refuted_, and is given up like a lost one.
 */

/** Events after the offset that are compared with the history. Positions that have shifted show in the first ones. */
const COMPARED_EVENTS = 1_000;

/**
 * Whether the saved progress is from another server, and the present server does not guarantee that its log continues
 * there.
 *
 * The checkpoint is tested as well as the offset, because it still names the last owner's server after an operator has
 * set the offset on a new one. It is not tested during a repair, which has already compared the table on the server
 * that its offset names, or before a new start snapshot, which reads the whole table.
 */
export async function isUnproven(
  recovery: Pick<LogRecovery, 'isUnproven'> | undefined,
  progress: SavedProgress,
): Promise<boolean> {
  const { offset, owner, behind } = progress;
  const isNewSnapshot = offset !== null && isInSnapshot(offset) && !decodeProgress(offset).isCommitted;
  const isRepaired = behind === null && (isNewSnapshot || repairOf(offset?.watermark) !== null);
  for (const saved of offset === null ? [] : [offset, isRepaired ? null : owner?.checkpoint]) {
    const seed = saved && {
      identity: saved.identity,
      watermark: repairOf(saved.watermark)?.log ?? saved.watermark,
    };
    if (seed && (await recovery?.isUnproven?.(seed)) === true) return true;
  }
  return false;
}

/**
 * Returns the error that refutes a new server's log. Null if the server needs no check, or if the log has passed it. Throws if the check
 * is impossible.
 */
export async function refuteLog(
  context: VerifyContext,
  before: 'start' | 'repair',
): Promise<PipelineError | null> {
  const progress = await loadProgress(context.config);
  if (!(await isUnproven(context.recovery, progress))) return null;
  const refuted = await checkLog(context, before).catch((error: unknown) => {
    // A repair finds the gap again, and takes the rows from the table.
    if (before === 'repair' && context.recovery.gapOf(error) !== null) return null;
    throw error;
  });
  if (refuted === null) return null;
  // If the SQL store has gone back meanwhile, the history lacks events that the offset had settled.
  const { owner } = await loadProgress(context.config);
  return owner?.checkpoint?.id === progress.owner?.checkpoint?.id ? refuted : refuteLog(context, before);
}

function refutation(problem: string): PipelineError {
  return new PipelineError(
    'PIPELINE_LOG_INCOMPLETE',
    `The server has changed, and its log does not continue the saved offset: ${problem}.`,
    asSentence(REPAIR_STEPS),
  );
}

/** Nothing records which rows an earlier move of the offset has skipped. */
function skippedOrOmitted(id: string, { watermark }: OffsetSeed): PipelineError {
  return new PipelineError(
    'PIPELINE_LOG_INCOMPLETE',
    `The server has changed, and rows such as ${id} are missing. Either a move of the offset has skipped them, or the new log omits them.`,
    joined([
      advise`${strandline('verify')} lists them.`,
      givingUp(
        advise`If you have skipped all of them on purpose, run ${strandline('offsets', 'set', watermark)}.`,
        'the listed rows',
      ),
      advise`Otherwise ${REPAIR_STEPS}`,
    ]),
  );
}

export function asGap(error: StrandlineError, kind: LogGap['kind']): LogGap {
  return { kind, code: error.code, problem: problemOf(error) };
}

/** The first events that the log has after the offset, by id. */
interface FirstEvents {
  readonly events: ReadonlyMap<string, OutboxEvent>;
  readonly after: Position;
  readonly through: Position;
  /** The source knows that the log begins after the offset. */
  readonly followsGap: boolean;
}

async function checkLog(context: VerifyContext, before: 'start' | 'repair'): Promise<PipelineError | null> {
  const { config, source, pipeline, signal, log } = context;
  const opening = { pipeline, signal, log };
  const checked = await loadOffset(context);
  const offset = inLog(checked);
  const first = await readFirstEvents(context, offset);
  const timeline = await Timeline.read({ ...config, opening }, await source.inspect(opening));
  const shifted = await findShifted(context, timeline, first, checked);
  if (shifted !== null) return refutation(`row ${shifted} is not where it was on the former server`);
  if (await omitsRepeats(context, timeline, first))
    return refutation('it omits recorded events that are due to be delivered again');
  if (first.followsGap && first.events.size === 0) return null;
  const comparison = new Comparison(context, { isStrict: true });
  try {
    const { report, gaps, serverDoubt } = await comparison.run(undefined);
    // A covered gap cannot explain a missing row, because a snapshot or the running repair has its rows.
    const hasOpenGap = gaps.some(({ isCovered }) => !isCovered);
    // An operator who has set the offset on this server has confirmed that it passes over the missing rows.
    const isSkipped = hasOpenGap && !(await context.recovery.isUnproven(offset));
    const isPassed = passedBy(timeline, offset.watermark);
    let unexplained = 0;
    for await (const page of comparison.missing()) {
      const rows = await unskipped(context, page, isPassed);
      unexplained += rows.length;
      // A repair cannot accept that, because it would deliver such a row before the earlier events of its key.
      if (isSkipped && before === 'start') continue;
      // Any missing row refutes the log, unless a gap at the offset explains it. That explains only rows that precede the
      // log. If the log has a key's event 4 and the same key's row 5 is missing, the log has omitted 5.
      const isAtGap = report.gap !== null || isSkipped;
      const [row] = isAtGap ? await sortedAfter(context, rows, [...first.events.values()]) : rows;
      if (row === undefined) continue;
      if (row.changed === true)
        return refutation(`row ${row.id} differs from its record, so it may be a new one that the log omits`);
      return hasOpenGap && !isAtGap ? skippedOrOmitted(row.id, offset) : refutation(`it omits row ${row.id}`);
    }
    // A gap further on in the log does not explain the rows before it, which a start would pass.
    if (report.gap !== null)
      return before === 'start' && !first.followsGap && unexplained > 0
        ? refutation('it may omit rows before a gap')
        : null;
    if (serverDoubt !== null)
      return refutation(
        'it may omit new rows, which cannot be told from the earlier events that had their ids',
      );
    log.info(
      { rows: report.rows, skipped: unexplained, isBounded: comparison.isBounded },
      'the server has changed, and its log has passed the check',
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
  // The end is read once the reader is open, for the reason given at `readToEnd` in `remaining-log.ts`.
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
 * After a move back, the history reaches further than the first events. Its ids account for their rows, so only the log can show that
 * one of them would not come again, and leave its key on an older event.
 */
async function omitsRepeats(
  { signal }: VerifyContext,
  timeline: Timeline,
  { events, through: after }: FirstEvents,
): Promise<boolean> {
  if (events.size < COMPARED_EVENTS) return false;
  const through = timeline.state.head;
  const join = new IdJoin();
  try {
    for (const stretch of stretchesOf(timeline, { after, until: through }))
      if (stretch.step?.isTable === false)
        for await (const page of entriesOf(timeline, stretch, { content: false }))
          await join.addRows(page.map(({ id }) => id));
    if (join.rows === 0) return false;
    await readIds(await timeline.openLog(after), through, (ids) => join.addKnown('delivered', ids), signal);
    return (await join.join(signal)).delivered < join.rows;
  } finally {
    await join.close();
  }
}

/**
 * Removes the rows that an operator has skipped: undeliverable rows, and unsettled events that the offset has passed. A
 * missing row whose id is recorded as settled stays, because it is a new row that has reused the id.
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

/** The `rows` that the table's order puts after one of the `others` that has the same key. */
async function sortedAfter(
  { outbox }: VerifyContext,
  rows: readonly MissingRow[],
  others: readonly Pick<OutboxEvent, 'id' | 'key'>[],
): Promise<readonly MissingRow[]> {
  const tables = await outbox.orderValues([...rows, ...others].map(({ id }) => id));
  return tables.flatMap(({ ranks }) => {
    const valueOf = (id: string): bigint | undefined => ranks.get(id);
    const sorted = others.flatMap(({ id, key }) =>
      valueOf(id) === undefined ? [] : { key, value: valueOf(id) ?? 0n },
    );
    return rows.filter(({ id, key }) => {
      const own = valueOf(id);
      return own !== undefined && sorted.some((other) => other.key === key && other.value < own);
    });
  });
}

/**
 * Looks for a sign that positions have shifted among the first events after the offset, and returns the id of the event
 * that shows it. The signs are:
 *
 * - A dead letter or a history entry has a position at which the new log does not have that event.
 * - The new log has an event after the offset that was already recorded at another place.
 * - An event that was never recorded lies in a settled range, so that a start would skip it.
 */
async function findShifted(
  context: VerifyContext,
  timeline: Timeline,
  { events, after: start, through }: FirstEvents,
  offset: CheckedOffset,
): Promise<string | null> {
  const [{ history, pipeline }, { compare }] = [context, timeline];
  // Dead letters are checked as well as the history, because a dead letter can be stored before its event is recorded.
  for (const { event: stored, checksum } of await waitingLetters(context)) {
    const event = events.get(stored.id);
    if (event === undefined) continue;
    // An undeliverable row has no checksum. The transaction then tells it from a new row with the same id.
    const isSame =
      stored.key === event.key &&
      (wasUndeliverable({ checksum })
        ? event.transaction.id === stored.transaction.id
        : !differs({ checksum }, event));
    // A repair, even one that was interrupted, gives its positions only to events that precede its log.
    const isElsewhere = isLogPosition(stored.position)
      ? compare(event.position, stored.position) !== 0
      : compare(repairOf(stored.position)?.log ?? event.position, event.position) < 0;
    if (isSame && isElsewhere) return event.id;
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
        // `events` has only the first event of each id. If the ids have started over, a second entry with that id is
        // not compared.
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
  // A repair's rows precede the position where its log continues, so finding one in the log shows a shift. A snapshot's
  // rows show nothing, because they can be in the log too.
  const repairs = timeline.steps.filter(
    (step) =>
      step.generation === 0 && step.isTable && planOf(step.span) !== null && compare(step.start, start) <= 0,
  );
  // In the remaining tests, a row that cannot be compared with its record does not refute the log.
  const isRepeated = (event: OutboxEvent): boolean =>
    recorded
      .get(event.id)
      ?.entries?.some(
        (entry) =>
          isIdentical(entry, event) &&
          (repairs.some(({ span }) => span.id === entry.span) ||
            steps.some((step) => step.span.id === entry.span && compare(entry.position, step.end) <= 0)),
      ) === true;
  // An expired entry has no position left, so its commit time is used instead. Suppose that a span's remaining entries
  // begin at 10:00, at or before the offset. A recorded event that committed at 09:00 then precedes the offset too. If
  // the new log has it after the offset, positions have shifted.
  const emptied = steps.filter(({ span }) => hasExpired(span) && compare(span.after, start) <= 0);
  const isExpiredRepeat = (event: OutboxEvent): boolean =>
    recorded.get(event.id)?.expiredChecksum === checksumOf(event) &&
    emptied.some(({ span }) => recordedTimeOf(event.transaction) < (span.since ?? ''));
  // A settled range also covers positions without events. If 40 to 60 is settled, and an undelivered event has shifted
  // from 65 to 55, a start would skip it. Ranges beyond the checkpoint do not count: the history may lack their events,
  // and a start on a new server drops them.
  const ranges = [offset, offset.saved ?? offset].map((one) => new AlreadySettled(inLog(one), compare));
  const isRecorded = ({ id, key, transaction }: OutboxEvent): boolean => {
    const known = recorded.get(id);
    const isRemapped = transaction.commitTime < timeline.notes.keysChangedAt;
    return (
      known !== undefined &&
      (isRemapped ||
        recordsOfId(id, known).some((record) =>
          [null, keyChecksumOf(key)].includes(fingerprintOf(record).key),
        ))
    );
  };
  const isPassedOver = (event: OutboxEvent): boolean =>
    !isRecorded(event) && !isUndeliverable(event) && ranges.every((one) => one.covers(event.position));
  return (
    others.find((event) => isRepeated(event) || isExpiredRepeat(event) || isPassedOver(event))?.id ?? null
  );
}
