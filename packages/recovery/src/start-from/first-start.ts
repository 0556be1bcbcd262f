import {
  advise,
  isUndeliverable,
  parseIdentity,
  strandline,
  warning,
  type HistoryEntry,
  type IdListStore,
  type Logger,
  type LogReader,
  type LogReaderRequest,
  type LogRecovery,
  type Offset,
  type OffsetSeed,
  type OutboxReader,
} from '@strandline/core';
import {
  decodeProgress,
  isIdentical,
  loadProgress,
  PipelineError,
  repairPosition,
  rowPages,
  type PipelineConfig,
  type StartFromConfig,
} from '@strandline/delivery';
import { entryOf } from '../history/entries.js';
import { listsOf } from '../history/notes.js';
import { LISTING_TTL } from '../prune/settlement.js';
import { StartPlan } from '../repair/start-plan.js';
import { LogSlice } from '../replay/reading/log-slice.js';
import { Origin } from './origin.js';
import { Erasures } from '../history/erasures.js';

type Opening = Omit<LogReaderRequest, 'from'>;

/** Milliseconds for which a pruner may not have listed a new pipeline yet. */
const UNLISTED = 1.5 * LISTING_TTL;

interface FirstStart {
  readonly config: PipelineConfig;
  readonly origin: Origin;
  readonly lists: IdListStore;
  readonly opening: Opening;
}

/** Whether the pipeline has never run, or was reset. */
export async function isNew(config: PipelineConfig): Promise<boolean> {
  const { offset, behind } = await loadProgress(config);
  return offset === null && behind === null;
}

/**
 * Warns if a pipeline that was reset begins its snapshot or its `startFrom` events again. An inbox would skip those
 * events, so a table that the operator has emptied would stay empty.
 *
 * The inbox must keep its records through a reset, because nothing shows whether the handler's tables were emptied. If
 * they were not, every effect would be doubled. Only a rebuild can be sure, since it clears the tables itself.
 *
 * A handler can hide its inbox, so the warning does not depend on finding one.
 *
 * @param offset the offset that was just claimed
 */
export async function warnOfSecondBuild(config: PipelineConfig, offset: Offset, log: Logger): Promise<void> {
  const { at, isCommitted } = decodeProgress(offset);
  if (
    isCommitted ||
    at.kind === 'log' ||
    ((await config.offsets.replaced(config.name))?.offset ?? null) === null
  )
    return;
  const lists = config.startFrom && listsOf(config);
  if (at.kind === 'repair' && at.plan !== (lists && (await StartPlan.load(lists, config.name)))?.note.plan)
    return;
  log.warn(
    warning('REPLAY_DESTINATION', advise`To fill it, run ${strandline('rebuild')}.`),
    'The pipeline was reset, and delivers its events again. If the handler uses an inbox, that skips the events it has recorded, ' +
      'so an emptied table is not filled again.',
  );
}

/**
 * Gives a new pipeline with `startFrom` its first offset.
 *
 * The present end of the log divides the events. If the log ends after event 100, the events up to 100 are copied from
 * the other pipeline's history into a plan, which is delivered like a repair. The new pipeline reads the events from
 * 101 on from its own log. The offset is saved last, so after a crash the next start begins again.
 */
export async function planFirstStart(
  config: PipelineConfig,
  options: StartFromConfig,
  opening: Opening,
): Promise<void> {
  if (!(await isNew(config))) return;
  const lists = listsOf(config);
  const recovery = await config.source.recovery?.(opening);
  if (lists === undefined || recovery === undefined) return;
  const origin = await Origin.find(config, options, opening);
  await lists.prepare();
  const lock = await recovery.lock();
  try {
    if (!(await isNew(config))) return;
    const prepared = await preparedLog(config, recovery, opening);
    const seed = prepared ?? (await recovery.restart());
    opening.log.info({ from: options.pipeline }, 'listing the events to catch up on');
    const confirm = (): Promise<boolean> => lock.isHeld();
    await storePlan({ config, origin, lists, opening }, options, seed, confirm).catch(
      async (error: unknown) => {
        // A slot that nobody reads would retain the log. The offset may have been saved in spite of the error.
        const isUnused = prepared === null && (await confirm()) && (await isNew(config).catch(() => false));
        if (isUnused) await recovery.undoRestart().catch(() => undefined);
        throw origin.explain(error);
      },
    );
  } finally {
    await lock.release();
  }
}

/**
 * The start of the pipeline's log if its slot exists already, and otherwise null. An existing slot is never replaced:
 * an administrator may have created it, or the config may name another pipeline's slot by mistake.
 */
async function preparedLog(
  { source }: PipelineConfig,
  recovery: LogRecovery,
  opening: Opening,
): Promise<OffsetSeed | null> {
  try {
    const { identity, earliest, head } = await source.inspect(opening);
    return parseIdentity(identity).slot === undefined || earliest === null
      ? null
      : { identity, watermark: head };
  } catch (error) {
    if (recovery.gapOf(error) === null) throw error;
    return null;
  }
}

async function storePlan(
  { config, origin, lists, opening }: FirstStart,
  { pipeline }: StartFromConfig,
  seed: OffsetSeed,
  confirmLock: () => Promise<boolean>,
): Promise<void> {
  const { reader, omissions } = await origin.open(seed);
  let outbox: OutboxReader | null = null;
  try {
    if (!origin.keepsPayloads && config.history?.payloads !== true)
      outbox = await config.source.outbox(opening);
    const entries = entriesUpTo(
      reader,
      new Erasures({ ...config, name: pipeline }, seed.identity),
      seed,
      outbox,
      opening.signal,
    );
    const plan = await StartPlan.write(lists, config.name, { pipeline, omissions }, entries);
    if (plan === null || !(await confirmLock())) throw interrupted();
    const watermark = repairPosition({ plan: plan.note.plan, row: 0, log: seed.watermark });
    // The reader's pin keeps the rows from being pruned, and the new offset takes that over, so it is saved before the
    // reader is closed. A round of pruning that is under way finds a new pipeline only with its next listing, and this
    // further pin covers the time until then.
    await config.history?.store.hold(pipeline, {
      holder: plan.note.plan,
      cutoff: 0,
      lapsesAt: Date.now() + UNLISTED,
    });
    await config.offsets.claim(config.name, { identity: seed.identity, watermark });
  } finally {
    await Promise.all([reader.close(), outbox?.close()]);
  }
}

/** The entries of the plan. An entry carries its event's content only if the outbox row cannot supply it later. */
async function* entriesUpTo(
  reader: LogReader,
  { without: narrow }: Erasures,
  { watermark: until }: OffsetSeed,
  outbox: OutboxReader | null,
  signal: AbortSignal,
): AsyncGenerator<readonly HistoryEntry[]> {
  const slice = new LogSlice(reader, { undeliverable: 'include', narrow }, { until, before: null });
  for await (const { events } of slice.read()) {
    for await (const [rows, from] of rowPages(outbox, events)) {
      signal.throwIfAborted();
      yield events.slice(from, from + rows.length).map((event, index) => {
        const [entry, row] = [entryOf(event, false), rows[index] ?? null];
        return row !== null && !isUndeliverable(row) && isIdentical(entry, row)
          ? entry
          : entryOf(event, true);
      });
    }
  }
  if (!slice.isOver) throw interrupted();
}

function interrupted(): Error {
  return new PipelineError(
    'PIPELINE_START_FROM',
    'A connection was lost, or the SQL store lost writes, while the events to catch up on were listed. Nothing was delivered.',
    'Start the pipeline again.',
    { transient: true },
  );
}
