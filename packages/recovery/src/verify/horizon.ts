import { createHash } from 'node:crypto';
import type { HorizonOutbox, Position, RecordedEntry } from '@strandline/core';
import { isDiscarded, isLogPosition } from '@strandline/delivery';
import type { OpenGap } from '../coverage/gaps.js';
import { HistoryNotes } from '../history/notes.js';
import type { Step } from '../history/sequence.js';
import type { Timeline } from '../history/timeline.js';
import { HORIZON, type Horizon, type HorizonState } from '../ledger/records.js';
import { loadBaseline, type VerifyContext } from './context.js';
import type { HistoryPart } from './row-check.js';

/*
 * Delivery waits for the comparison after a failover, and an outbox that is never pruned makes that longer every year.
 * So the owner compares the rows beforehand, while it delivers, and stores the result as a `Horizon`.
 *
 * The rows that it has compared are the _checked_ ones: those of the baseline, and those that the history has up to a
 * position. The horizon has their _tally_, which is their number and a sum of their hashes, and a Postgres
 * transaction id. A row that was written by that transaction or a later one is _recent_. After a failover, one scan on
 * the server lists the recent rows and tallies the others, and only the recent rows are compared.
 *
 * For example, the rows 1 to 1,000 are checked. The pipeline delivers 1,001, the slot is lost, and the application
 * commits 1,002. The scan lists 1,001 and 1,002 as recent, and the tally of the other rows is the stored one. So only
 * 1,001 is read, and 1,002 is missing.
 *
 * Every change to a checked row is noticed. An update makes the row recent, and it is compared again. If it is deleted,
 * or if an attached partition brings old rows, the tally differs. The horizon is never used to judge such a change:
 * `NoShortcut` is thrown, and all rows are compared.
 */

/** The rows before the horizon cannot be left out. The message says why, and has no values of rows. */
export class NoShortcut extends Error {}

export const UNCHECKED = 'the pipeline has not got to that yet';

export type HorizonContext = VerifyContext & { readonly outbox: HorizonOutbox };

/** The stored horizon, if it is still valid, and the present facts with which a new one would be stored. */
export interface Setting extends Pick<HorizonState, 'failure' | 'undelivered'> {
  readonly context: HorizonContext;
  /** The transaction id that a horizon taken now would have, and the server's name. */
  readonly present: bigint;
  readonly server: string;
  /** A hash of the baseline and the mapping. A stored horizon is valid only while this is unchanged. */
  readonly subject: string;
  readonly stored: Horizon | null;
  /** Why `stored` is null. `hasFailed` is set if the reason is that the last check of the table has failed. */
  readonly problem: string;
  readonly hasFailed: boolean;
}

/** Returns a reason if this pipeline can have no horizon at all, and null if its database has no such thing. */
export async function readSetting(context: VerifyContext): Promise<Setting | string | null> {
  const { config, source, deadLetters, lists, pipeline, signal, log } = context;
  const found = await (context.outbox as Partial<HorizonOutbox>).horizon?.();
  if (found === undefined || (found === null && source.name !== 'postgres')) return null;
  if (found === null)
    return 'the id has no index or is a field of a document, an event has a large object, or the role may select only some columns';
  if (config.prune !== undefined) return 'prune deletes rows';
  // The horizon must be stored on the outbox's server, so that a failover or restore takes both back together.
  // Otherwise new rows could get the ids and `xmin` of lost rows, and pass as checked.
  if (found.server !== (await deadLetters.checkpoints?.instance?.()))
    return 'deadLetters is on another server than the outbox';
  const notes = await HistoryNotes.read(lists, pipeline);
  const subject = await subjectOf(context, notes);
  const { horizon = null, problem, failure, undelivered } = notes.all.get(HORIZON) ?? {};
  const setting = {
    failure,
    undelivered,
    context: context as HorizonContext,
    present: found.horizon,
    server: found.server,
    subject,
  };
  const without = (problem: string, hasFailed = false): Setting => ({
    ...setting,
    stored: null,
    problem,
    hasFailed,
  });
  if (horizon === null) return without(problem ?? UNCHECKED, problem !== undefined);
  if (horizon.subject !== subject)
    return without('the mapping or the history has changed since the last check');
  // During a failover, the owner may have read the rows on the old server and stored the horizon on the new one.
  if (await isDiscarded(source, { pipeline, signal, log }, horizon.logEnd))
    return without('the last check was on another server');
  return { ...setting, stored: horizon, problem: '', hasFailed: false };
}

/** A hash of the baseline and the mapping, on which the verdict for a row depends besides the history. */
async function subjectOf(context: VerifyContext, notes: HistoryNotes): Promise<string> {
  const { keyMapping } = context.config.source;
  const baseline = (await loadBaseline(context)).map(({ list, takenAt }) => `${list} ${takenAt ?? ''}`);
  const facts = [
    baseline.sort(),
    keyMapping?.description,
    notes.keysChangedAt,
    notes.contentsChangedAt(keyMapping),
  ];
  return createHash('sha256').update(JSON.stringify(facts)).digest('base64url');
}

/** Divides a history into the entries whose rows a horizon has checked, and the rest. */
export class CheckedHistory {
  readonly #timeline: Timeline;
  readonly #horizon: Horizon;

  /**
   * Throws `NoShortcut` unless all checked events are still settled.
   *
   * @param watermark where a start would resume
   */
  static at(
    horizon: Horizon,
    timeline: Timeline,
    watermark: Position,
    gaps: readonly OpenGap[],
  ): CheckedHistory {
    if (!isLogPosition(watermark)) throw new NoShortcut('a repair is unfinished');
    if (gaps.length > 0) throw new NoShortcut('an earlier gap is not repaired');
    const checked = new CheckedHistory(horizon, timeline);
    const isRepeated = ({ span, generation, start }: Step): boolean =>
      span.id > horizon.span && (generation < 0 || checked.#isBefore(start));
    if (checked.#isBefore(watermark) || timeline.steps.some(isRepeated))
      throw new NoShortcut('the offset has gone back');
    return checked;
  }

  private constructor(horizon: Horizon, timeline: Timeline) {
    [this.#horizon, this.#timeline] = [horizon, timeline];
  }

  has({ span: id, position }: RecordedEntry): boolean {
    const step = this.#timeline.steps.find(({ span }) => span.id === id);
    if (step === undefined || step.generation < 0) return id <= this.#horizon.span;
    return step.isTable ? this.#hasTable(step) : !this.#isAfter(position);
  }

  /** The last checked entries of the log. The newest entries show whether a column gives the order of a repair. */
  get newest(): HistoryPart {
    const [{ steps, compare }, { newest, watermark }] = [this.#timeline, this.#horizon];
    const ofLog = steps.filter(
      (step) => !step.isTable && (step.generation < 0 || this.#isBefore(step.start)),
    );
    const first = ofLog.findIndex(
      ({ span, end }) => span.id === newest?.span && compare(newest.after, end) <= 0,
    );
    const stretches = ofLog.slice(Math.max(0, first)).map((step, index) => ({
      step,
      after:
        newest && first >= 0 && index === 0 && compare(step.start, newest.after) < 0
          ? newest.after
          : step.start,
      through: step.generation === 0 && this.#isAfter(step.end) ? watermark : step.end,
    }));
    return { stretches, hasExpiredIds: false };
  }

  /** The entries of a part that are not checked. */
  rest({ stretches }: HistoryPart): HistoryPart {
    const { watermark } = this.#horizon;
    const rest = stretches
      .filter(
        ({ step, through }) =>
          step.generation === 0 && (step.isTable ? !this.#hasTable(step) : this.#isAfter(through)),
      )
      .map((one) => (!one.step.isTable && this.#isBefore(one.after) ? { ...one, after: watermark } : one));
    return { stretches: rest, hasExpiredIds: false };
  }

  #hasTable({ span, start }: Step): boolean {
    return span.id <= this.#horizon.span && !this.#isAfter(start);
  }

  #isBefore(position: Position): boolean {
    return this.#timeline.compare(position, this.#horizon.watermark) < 0;
  }

  #isAfter(position: Position): boolean {
    return this.#timeline.compare(position, this.#horizon.watermark) > 0;
  }
}
