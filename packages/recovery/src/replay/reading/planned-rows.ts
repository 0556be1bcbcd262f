import {
  advise,
  type HistoryEntry,
  type HistoryRead,
  type HistorySpan,
  type HistoryState,
  type LogReaderRequest,
  type Offset,
  type Position,
} from '@strandline/core';
import {
  loadProgress,
  overlay,
  PipelineError,
  repairOf,
  type CompleteHistory,
  type PipelineConfig,
  type RepairPosition,
} from '@strandline/delivery';
import { entryOf } from '../../history/entries.js';
import { HistoryNotes, listsOf } from '../../history/notes.js';
import { openUpTo, rangeChangedError } from '../../history/open-log.js';
import { planOf, reachesLog } from '../../history/spans.js';
import { withoutRecorded } from '../../history/table-writer.js';
import { RepairPlan } from '../../repair/plan.js';
import { ReusedIds } from '../../repair/reused-ids.js';
import { readPage } from '../../repair/rows.js';
import { lastResort } from '../report/advice.js';

type Opening = Omit<LogReaderRequest, 'from'>;

/** The repair that the offset is in, while some of its rows are not recorded. */
interface Unfinished {
  readonly span: HistorySpan;
  readonly plan: RepairPlan;
  readonly size: number;
  /** The last row that is recorded. */
  readonly after: RepairPosition;
  /** Whether the repair is known to lack rows. The replay then reports that as an omission. */
  readonly isDoubtful: boolean;
}

interface Progress {
  readonly recorded: HistoryState | null;
  readonly repair?: Unfinished;
}

/**
 * Returns a config whose history shows an unfinished repair as finished, for a replay through the live handler.
 *
 * Suppose that a repair has delivered row 3 and has yet to deliver row 4, of the key a, when a rebuild holds a. The
 * owner records a row only as it delivers it, and it delivers no row of a held key. If the rebuild waited for the entry
 * of row 4, each would wait for the other.
 *
 * So the replay reads the remaining rows from the repair's plan, and sees them at the positions where the owner will
 * record them. They are pending, as unread events of the log are, so a rebuild delivers them in the owner's place.
 */
export function withPlannedRows(config: PipelineConfig, opening: Opening): PipelineConfig {
  const { history } = config;
  if (history === undefined || config.partitioned !== undefined) return config;
  const { store } = history;
  /** The spans that were shown as finished before they were. */
  const shown = new Set<number>();
  async function state(): Promise<HistoryState | null> {
    const { recorded, repair } = await progressOf(config, store);
    if (recorded === null || repair === undefined) return recorded;
    const finished = { ...repair.span, through: repair.after.log };
    shown.add(finished.id);
    return { ...recorded, spans: recorded.spans.map((span) => (span === repair.span ? finished : span)) };
  }
  async function* read(pipeline: string, range: HistoryRead): AsyncGenerator<readonly HistoryEntry[]> {
    const progress = shown.has(range.span) ? await progressOf(config, store) : null;
    const { spans = [] } = progress?.recorded ?? {};
    if (progress === null || spans.some((span) => span.id === range.span && reachesLog(span))) {
      yield* store.read(pipeline, range);
      return;
    }
    const { repair } = progress;
    if (repair?.span.id !== range.span) throw replaced();
    for await (const page of store.read(pipeline, range)) {
      // The owner may have recorded later rows meanwhile.
      const entries = page.filter(({ position }) => rowOf(position) <= repair.after.row);
      if (entries.length > 0) yield entries;
    }
    const others = { store, spans: spans.filter((span) => span !== repair.span) };
    yield* unrecorded(config, opening, repair, others, range.content);
  }
  return { ...config, history: { ...history, store: overlay(store, { state, read }) } };
}

/** The ids of the rows that an offset in a repair has yet to settle. */
export async function plannedIds(
  config: PipelineConfig,
  { watermark, completed }: Offset,
): Promise<Set<string>> {
  const [at, lists, ids] = [repairOf(watermark), listsOf(config), new Set<string>()];
  if (at === null || lists === undefined) return ids;
  const settled = completed.map(({ first, last }) => ({ first: rowOf(first), last: rowOf(last) }));
  let [row, range] = [at.row, 0];
  try {
    for await (const page of new RepairPlan(lists, config.name, at.plan).remaining(at))
      for (const id of page) {
        row += 1;
        while ((settled[range]?.last ?? Infinity) < row) range += 1;
        if (row < (settled[range]?.first ?? Infinity)) ids.add(id);
      }
  } catch (error) {
    unlessReplaced(error);
  }
  return ids;
}

async function progressOf(config: PipelineConfig, store: CompleteHistory): Promise<Progress> {
  const [{ name }, lists] = [config, listsOf(config)];
  const isUnfinished = (span: HistorySpan): boolean => planOf(span) !== null && !reachesLog(span);
  let recorded = await store.state(name);
  if (lists === undefined || recorded?.spans.some(isUnfinished) !== true) return { recorded };
  const at = repairOf((await loadProgress(config)).offset?.watermark);
  // Read the spans again, after the offset. The offset leaves a repair only after its span is finished, so the first
  // read may be stale.
  recorded = await store.state(name);
  const span = recorded?.spans.find((one) => isUnfinished(one) && planOf(one) === at?.plan);
  if (at === null || span === undefined) return { recorded };
  const plan = new RepairPlan(lists, name, at.plan);
  const size = await plan.size(at).catch(unlessReplaced);
  if (plan.start !== null) return { recorded };
  const isDoubtful = ((await HistoryNotes.read(lists, name)).gaps.get(plan.id)?.doubts.length ?? 0) > 0;
  return { recorded, repair: { span, plan, size, after: { ...at, row: rowOf(span.through) }, isDoubtful } };
}

/** The entries that the owner has yet to record, of all keys. */
async function* unrecorded(
  { source, name: pipeline, onUndeliverable }: PipelineConfig,
  opening: Opening,
  { plan, size, after, isDoubtful }: Unfinished,
  others: { readonly store: CompleteHistory; readonly spans: readonly HistorySpan[] },
  content: boolean,
): AsyncGenerator<readonly HistoryEntry[]> {
  const log = await source.inspect(opening);
  const { identity } = log;
  const history = { ...others, pipeline, compare: log.compare.bind(log) };
  const reused = new ReusedIds(plan, (from, watermark) =>
    openUpTo(source, { ...opening, from: { after: from, identity } }, { identity, watermark }),
  );
  const outbox = await source.outbox(opening);
  const request = { ...opening, plan, reused, outbox, parks: onUndeliverable === 'park' };
  try {
    for (let { row } = after; row < size;) {
      const { events, rows } = await readPage({ ...after, row }, request).catch(unlessReplaced);
      if (events.length < rows && !isDoubtful)
        throw new PipelineError(
          'REPLAY_INCOMPLETE',
          'A row that the unfinished repair has yet to deliver was deleted, or is undeliverable now.',
          advise`Correct the row, and start the same replay again. ${lastResort(undefined)}`,
        );
      const entries = events.map((event) => entryOf(event, content));
      const types = new Map(events.map(({ id, type }) => [id, type]));
      const fresh = await withoutRecorded(history, entries, { span: null, isRepair: true, types });
      if (fresh.length > 0) yield fresh;
      row += rows;
    }
  } finally {
    await outbox?.close();
  }
}

/** The number of a row in its repair. A log position follows all rows, and gives infinity. */
function rowOf(position: Position): number {
  return repairOf(position)?.row ?? Infinity;
}

/**
 * Replaces the error for a lost plan. A newer repair also removes the plan, and that error's advice would then move the
 * offset back from the newer repair.
 */
function unlessReplaced(error: unknown): never {
  throw error instanceof PipelineError && error.code === 'VERIFY_PLAN_LOST' ? replaced() : error;
}

function replaced(): Error {
  return rangeChangedError('The repair in the range was replaced or lost while the replay was reading it.');
}
