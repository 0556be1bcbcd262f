import type { DeadLetterStore } from '@strandline/core';
import { definedPipelines, type PipelineConfig, type StartFromOptions } from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import { isLogSpan } from '../history/spans.js';
import type { Ledger } from '../ledger/ledger.js';
import { BEFORE_ORIGIN, LINE, START, type BeforeOrigin } from '../ledger/records.js';
import { lineIn, readIfPresent } from '../ledger/starting-line.js';
import { requireTime } from '../replay/request/time.js';

/*
 * One config serves every environment, and in a new one the pipeline that `startFrom` names, the origin, has no history. If it has never
 * run, nothing has pruned the outbox, so the new pipeline starts with all rows, as after `setup --start snapshot`.
 *
 * Both pipelines then usually start at the same moment, and the outcome must not depend on which is faster. An origin that wins has no
 * bookmarks, and its history lacks the older rows. A set-up therefore notes that it came before the origin's first start. With that
 * note the new pipeline gets every row either way: from the table, or once the origin has a history, from that with `fromTable`. The
 * history is preferred, because it has the commit order and shows whether rows were deleted.
 */

/** The id in the note `START` of a pipeline that began with the table. Its rows are in a repair's plan. */
const NO_PLAN = 'table';

type Store = Pick<DeadLetterStore, 'checkpoints'> | undefined;

/** For a set-up: writes the note if it is due. Resolves with whether the pipeline has one that applies. */
export async function noteBeforeOrigin(
  ledger: Ledger,
  store: Store,
  startFrom: StartFromOptions,
  found: Pick<BeforeOrigin, 'wasEmpty' | 'wasReset' | 'isSnapshot'>,
): Promise<boolean> {
  const earlier = noteIn(ledger, startFrom);
  if (earlier !== null && !found.isSnapshot) return true;
  const note = { ...found, pipeline: startFrom.pipeline, at: Date.now() };
  if (!coversAll(note, startFrom)) return false;
  for (const name of found.isSnapshot ? [] : await possibleOrigins(store, startFrom))
    if ((await store?.checkpoints?.load(name))?.checkpoint) return false;
  await ledger.set(BEFORE_ORIGIN, note);
  return true;
}

/** Whether the first start of a pipeline without a checkpoint delivers the outbox's rows, and leaves the origin's history aside. */
export async function startsInTable(config: PipelineConfig, ledger: Ledger): Promise<boolean> {
  const { name: own, startFrom, environment, deadLetters, history } = config;
  if (startFrom === undefined || environment === undefined) return false;
  const { pipeline } = startFrom;
  const note = noteIn(ledger, startFrom);
  if (note === null) {
    if (startFrom.at !== 'earliest') return false;
    for (const name of await possibleOrigins(deadLetters, startFrom))
      if (name !== own && (await environment.mayHaveRun(name))) return false;
    return true;
  }
  // An earlier attempt has chosen the table, and may have stored a part of its plan.
  if (ledger.get(START)?.plan === NO_PLAN) return true;
  // A retired origin may have left its offset for a former database, which the operator's answer overrules.
  const isAnswered = note.isSnapshot || (note.wasReset && !isDefined(pipeline));
  const hasRun = isAnswered
    ? Boolean((await deadLetters?.checkpoints?.load(pipeline))?.checkpoint)
    : await environment.mayHaveRun(pipeline);
  if (!hasRun) return true;
  // The origin is still delivering its own first rows from the table, so its history cannot be copied yet.
  const spans = (await history?.store.state(pipeline))?.spans ?? [];
  return spans.some(({ since }) => since === null) && !spans.some(isLogSpan);
}

/** Under the lock of a first start that `startsInTable`: records that choice, and draws a line that lists no row. */
export async function beginInTable(
  ledger: Ledger,
  startFrom: StartFromOptions,
  tables: readonly string[],
): Promise<void> {
  const { pipeline } = startFrom;
  const [line, isBegun] = [lineIn(ledger), ledger.get(START)?.plan === NO_PLAN];
  if (line === null || line.existing !== undefined) await ledger.set(LINE, { tables });
  if (noteIn(ledger, startFrom) === null)
    await ledger.set(BEFORE_ORIGIN, {
      pipeline,
      at: Date.now(),
      wasEmpty: false,
      wasReset: false,
      isSnapshot: false,
    });
  // With this note, `status` says when the pipeline has caught up.
  if (!isBegun)
    await ledger.set(START, {
      pipeline,
      plan: NO_PLAN,
      events: 0,
      omissions: [],
      isOver: false,
      caughtUpAt: null,
    });
}

/** The part of the origin's history that a first start copies. */
export async function rangeOf<Options extends StartFromOptions>(
  config: PipelineConfig,
  startFrom: Options,
): Promise<Options> {
  const [lists, { pipeline, at }] = [listsOf(config), startFrom];
  if (lists === undefined || noteIn(await readIfPresent(lists, config.name), startFrom) === null)
    return startFrom;
  const isBookmarked =
    typeof at === 'object' &&
    'bookmark' in at &&
    (await config.offsets.bookmarks.get(pipeline, at.bookmark)) !== null;
  return isBookmarked ? startFrom : { ...startFrom, at: 'earliest', fromTable: true };
}

function noteIn(ledger: Ledger, startFrom: StartFromOptions): BeforeOrigin | null {
  const note = ledger.get(BEFORE_ORIGIN);
  return note?.pipeline === startFrom.pipeline && coversAll(note, startFrom) ? note : null;
}

/**
 * Whether `startFrom` asks for every row. A bookmark, a time or a position is meant to leave events out, so it does only if the outbox
 * began after that point. In a copy of production, a mailer would otherwise send years of mails.
 */
function coversAll({ at: notedAt, wasEmpty, isSnapshot }: BeforeOrigin, { at }: StartFromOptions): boolean {
  if (at === 'earliest' || isSnapshot) return true;
  if (!('time' in at)) return wasEmpty;
  const time = requireTime(at.time);
  return wasEmpty && 'instant' in time && Date.parse(time.instant) <= notedAt;
}

/** A name that the config does not define may be misspelled, or that of a retired pipeline. Any pipeline may then have pruned the outbox. */
async function possibleOrigins(store: Store, { pipeline }: StartFromOptions): Promise<Set<string>> {
  if (isDefined(pipeline)) return new Set([pipeline]);
  const owners = ((await store?.checkpoints?.list()) ?? []).map((owner) => owner.pipeline);
  return new Set([pipeline, ...owners, ...[...definedPipelines()].map(({ name }) => name)]);
}

function isDefined(pipeline: string): boolean {
  return [...definedPipelines()].some(({ name }) => name === pipeline);
}
