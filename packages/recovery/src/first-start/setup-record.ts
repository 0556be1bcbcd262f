import { randomBytes } from 'node:crypto';
import {
  advise,
  databaseOf,
  strandline,
  StrandlineError,
  type DeadLetterStore,
  type IdListStore,
  type LogReaderRequest,
  type OutboxReader,
  type Source,
  type TableStamp,
} from '@strandline/core';
import { PipelineError, recordPlace, type PipelineConfig, type StartFromOptions } from '@strandline/delivery';
import { recordBoundaries } from '../history/boundaries.js';
import { listsOf } from '../history/notes.js';
import { inPages, Ledger } from '../ledger/ledger.js';
import { BASELINE, LINE, LINE_DRAFT, SET_UP, type StartingLine } from '../ledger/records.js';
import { Edges, mappingOf, sampleOf } from './row-sample.js';
import {
  amendLine,
  awaitFirstStart,
  lineIn,
  removeExistingRows,
  removeSetup,
  unseenTables,
  type Database,
} from '../ledger/starting-line.js';
import { noteBeforeOrigin } from '../start-from/table-start.js';
import { stamped } from './stamped.js';

/** Ids in each page of the list. */
const PAGE = 10_000;

export interface SetupFindings {
  readonly wasEmpty: boolean;
  /** An operator has reset the pipeline, or has called the environment new. */
  readonly wasReset: boolean;
  /**
   * The operator has called the environment new. Every row that the line does not list is then an event, even if it is
   * dated before the set-up.
   */
  readonly isNew?: boolean;
  /** The operator has said that this is not another pipeline under a new name. */
  readonly isConsumer?: boolean;
  /** The first start is to deliver the existing rows too. */
  readonly isSnapshot?: boolean;
  /** If the pipeline that it names has never run, that counts as `isSnapshot`. */
  readonly startFrom?: StartFromOptions | undefined;
}

export interface SetupReader extends Omit<LogReaderRequest, 'from' | 'pipeline'> {
  /**
   * The source as the user has configured it. The pipeline's own copy would need the offset store, which may not be
   * running yet.
   */
  readonly source: Source;
  /** The config does not say where the first start begins. Pruning then waits for that start. */
  readonly isBinding: boolean;
  /** Asked before the ids of existing rows are recorded. Without it, only an empty outbox gets a line. */
  readonly mayDraw?: (() => Promise<boolean>) | undefined;
}

export interface RecordedSetup {
  /** How many rows the first start leaves out; null if there is no line, so that it skips all. */
  readonly existing: number | null;
  /** An earlier set-up has drawn the line. */
  readonly isKept: boolean;
  /** The line lists no row because the operator has asked for all. */
  readonly isSnapshot?: boolean;
  /** The tables of the config that this line does not cover. */
  readonly unseen: readonly string[];
  readonly stamps: readonly TableStamp[];
}

/**
 * Draws the starting line of a pipeline: records which rows the outbox has now, so that the first start delivers all
 * others.
 *
 * A repeated set-up keeps the earlier line. If the first one found the rows 1 to 100, and 101 was written since, a new
 * line would make the first start skip 101. The line is drawn anew if the outbox is empty, because no row can be
 * skipped then.
 *
 * @returns null if the pipeline has run, or begins in the history of another
 */
export async function recordSetup(
  store: DeadLetterStore,
  pipeline: string,
  database: Database,
  {
    wasEmpty,
    wasReset,
    isNew = false,
    isConsumer = false,
    isSnapshot: asksForAll = false,
    startFrom,
  }: SetupFindings,
  reader?: SetupReader,
): Promise<RecordedSetup | null> {
  const lists = store.idLists?.();
  const hasRun = ((await store.checkpoints?.load(pipeline)) ?? null) !== null;
  if (lists === undefined) return hasRun ? null : { existing: null, isKept: false, unseen: [], stamps: [] };
  if (!hasRun) await lists.prepare();
  if (reader !== undefined)
    await recordBoundaries(reader.source, lists, { ...reader, pipeline }).catch((error: unknown) => {
      // Other checks report a table that cannot be read.
      if (!(error instanceof StrandlineError) || error.transient) throw error;
    });
  if (hasRun) return null;
  // It comes first, because a line without a record counts as an earlier release's.
  const here = await (reader && databaseOf(reader.source)?.identify({ ...reader, pipeline }));
  if (here !== undefined) await recordPlace(store, pipeline, here, { isNew, isConsumer });
  const read = (): Promise<Ledger> => Ledger.read(lists, pipeline);
  const { tables } = database.settings();
  const stamps = reader === undefined ? [] : await stampsOf(pipeline, reader);
  let ledger = await read();
  const precedesOrigin =
    startFrom !== undefined &&
    (await noteBeforeOrigin(ledger, store, startFrom, { wasEmpty, wasReset, isSnapshot: asksForAll }));
  const isSnapshot = asksForAll || precedesOrigin;
  const earlier = lineIn(ledger);
  const found = foundNow(stamps, isNew || earlier?.found?.isNew === true);
  const isPlanned =
    earlier?.offset !== undefined && !(isSnapshot && unseenTables(earlier, database).length > 0);
  const isKept = earlier !== null && (!(wasEmpty || isSnapshot) || isPlanned);
  const note = ledger.get(SET_UP);
  const isDeclared = wasReset || note?.wasReset === true;
  if (!isKept && isSnapshot) {
    // This line lists no row, and holds for any table. Only in an empty outbox does it also show that the environment is new.
    if (wasEmpty || note?.wasEmpty === true)
      await ledger.set(SET_UP, { tables, wasEmpty: true, wasReset: isDeclared });
    else await ledger.set(LINE, { tables });
  } else if (!isKept && wasEmpty) {
    await ledger.set(SET_UP, { tables, wasEmpty, wasReset: isDeclared, found });
    if (ledger.has(LINE)) await removeExistingRows(ledger);
  } else if (earlier !== null && reader?.isBinding !== true && unseenTables(earlier, database).length > 0) {
    // The earlier line does not cover a table that the config has now. It is removed, and the caller tells the user
    // that rows will be skipped.
    await removeSetup(lists, ledger, pipeline);
  } else if (earlier?.found !== undefined && isNew) {
    // The operator accepts the tables as they are now, so their identity and storage are updated. The id field and
    // prefix stay, because the listed ids were read with them.
    const before = new Map(earlier.found.stamps.map((stamp) => [stamp.table, stamp]));
    const accepted = found.stamps.map(({ identity, storage, ...stamp }) => ({
      ...stamp,
      ...before.get(stamp.table),
      identity,
      storage,
    }));
    await amendLine(ledger, { found: { ...earlier.found, stamps: accepted, isNew } });
  }
  ledger = await read();
  if (wasReset && ledger.get(SET_UP)?.wasReset !== true)
    await ledger.set(SET_UP, { tables, wasEmpty: false, ...ledger.get(SET_UP), wasReset });
  if (lineIn(ledger) === null && reader?.mayDraw !== undefined && (await reader.mayDraw()))
    await recordExistingRows(lists, pipeline, { tables, found }, reader);
  if (startFrom !== undefined && !precedesOrigin) return null;
  const line = lineIn(await read());
  if (line !== null && reader !== undefined && (reader.isBinding || precedesOrigin))
    await awaitFirstStart(lists, { pipeline, mapping: reader.source.keyMapping?.description ?? null });
  const unseen = line === null ? [] : unseenTables(line, database);
  const existing = line && (line.existing?.rows ?? 0);
  return { existing, isKept, isSnapshot: existing === 0 && line?.found === undefined, unseen, stamps };
}

function foundNow(stamps: readonly TableStamp[], isNew: boolean): NonNullable<StartingLine['found']> {
  return {
    at: stamps[0]?.now ?? Date.now(),
    stamps: stamps.map(({ table, idPrefix, idField, identity, storage }) => ({
      table,
      idPrefix,
      idField,
      identity,
      storage,
    })),
    isNew,
  };
}

/**
 * Empty if the mapping does not fit the table. An empty outbox still gets its line then, and other checks report the
 * mapping.
 */
async function stampsOf(
  pipeline: string,
  { source, signal, log }: SetupReader,
): Promise<readonly TableStamp[]> {
  let outbox: OutboxReader | null = null;
  try {
    outbox = (await source.outbox?.({ pipeline, signal, log })) ?? null;
    return outbox === null ? [] : await stamped(outbox).stamps();
  } catch (error) {
    if (!(error instanceof StrandlineError) || error.transient) throw error;
    return [];
  } finally {
    await outbox?.close();
  }
}

/**
 * Stores the ids of the existing rows, under a lock that excludes other set-ups. It writes a draft note, then the pages
 * of ids, and last the line's note. A crash therefore leaves no line, and the next attempt finds the abandoned pages by
 * the draft.
 */
async function recordExistingRows(
  lists: IdListStore,
  pipeline: string,
  line: Required<Pick<StartingLine, 'tables' | 'found'>>,
  { source, signal, log }: SetupReader,
): Promise<void> {
  const request = { pipeline, signal, log };
  const lock = await (await source.recovery?.(request))?.lock?.();
  let outbox: OutboxReader | null = null;
  try {
    const ledger = await Ledger.read(lists, pipeline);
    outbox = lineIn(ledger) === null ? ((await source.outbox?.(request)) ?? null) : null;
    if (outbox === null) return;
    await removeExistingRows(ledger);
    const list = randomBytes(8).toString('hex');
    await ledger.set(LINE_DRAFT, '', list);
    const edges = new Edges(line.found?.stamps ?? []);
    await ledger.list(BASELINE, list).write(inPages(edges.of(stamped(outbox).snapshot()), { size: PAGE }));
    const existing = {
      list,
      rows: edges.rows,
      mapping: mappingOf(source),
      sample: await sampleOf(outbox, edges.ids),
    };
    const latest = await Ledger.read(lists, pipeline);
    if ((await lock?.isHeld()) === false || !latest.has(LINE_DRAFT, list)) throw interrupted();
    if (lineIn(latest) === null) await ledger.set(LINE, { ...line, existing });
  } finally {
    await outbox?.close();
    await lock?.release();
  }
}

function interrupted(): Error {
  return new PipelineError(
    'PIPELINE_STATE',
    'The database has lost a connection or writes while the existing rows were recorded.',
    advise`Run ${strandline('setup')} again.`,
    { transient: true },
  );
}

/** For `setup`: stores that the environment leaves no question, and lets a pipeline of an earlier release start. */
export async function confirmSetup(config: PipelineConfig): Promise<void> {
  const [{ name, environment, deadLetters }, lists] = [config, listsOf(config)];
  await environment?.confirm(async () => {
    // Beside an offset, commands would take missing tables for dropped ones. Existing ones wait for the start, which may convert them.
    if ((await deadLetters?.migrate?.({ apply: false }))?.from === null)
      await deadLetters?.migrate?.({ apply: true });
    await lists?.prepare();
    // `init` draws a line in an empty outbox, and so does a set-up that cannot reach the offset store.
    if (lists !== undefined) await removeSetup(lists, await Ledger.read(lists, name), name);
  });
}
