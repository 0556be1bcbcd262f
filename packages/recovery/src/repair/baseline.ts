import { randomBytes } from 'node:crypto';
import {
  isUndeliverable,
  keyChecksumOf,
  UNDELIVERABLE_CHECKSUM,
  warning,
  type HorizonOutbox,
  type IdListStore,
  type Logger,
  type Offset,
  type OutboxReader,
  type Position,
  type RememberedId,
} from '@strandline/core';
import { pause, within } from '@strandline/core/timing';
import {
  decodeProgress,
  errorFields,
  isRetryable,
  type Background,
  type PipelineConfig,
  type Progress,
} from '@strandline/delivery';
import { rowsWithIds } from '../history/recorded-rows.js';
import { checksumOf } from '../history/entries.js';
import { HistoryNotes } from '../history/notes.js';
import { type NoteOf } from '../ledger/kind.js';
import { Ledger, PagedList, type ListOf } from '../ledger/ledger.js';
import { BASELINE, type StartingLine } from '../ledger/records.js';
import { IdJoin } from '../support/id-join.js';
import { searchRows } from '../support/search-rows.js';
import { StartPlan } from './start-plan.js';
import { readUnreadIds } from './unread-ids.js';

/** Ids in each page of a list. */
const PAGE = 10_000;
const SAMPLE = 16;
/** Milliseconds for which a start waits for the scan, and between two attempts. */
const START_WAIT = 5_000;
const RETRY_DELAY = 5_000;

/** One stored list of rows that `verify` does not judge, with its id. */
export type BaselineList = NoteOf<typeof BASELINE> & { readonly list: string };
type StoredList = ListOf<typeof BASELINE>;
type Sample = Pick<BaselineList, 'sample' | 'sampleKeys'>;
type ScannedScope = 'all' | 'filtered-out';

interface BaselineRequest {
  readonly pipeline: string;
  readonly config: PipelineConfig;
  readonly lists: IdListStore;
  readonly log: Logger;
}

export async function baselineLists(lists: IdListStore, pipeline: string): Promise<BaselineList[]> {
  return (await Ledger.read(lists, pipeline)).each(BASELINE).map(([list, note]) => ({ ...note, list }));
}

/** The ids of one list, in pages. */
export function idsOf(lists: IdListStore, pipeline: string, list: string): AsyncGenerator<readonly string[]> {
  return listOf(lists, pipeline, list).pages();
}

/** Adds rows that `verify` no longer judges. */
export async function acceptRows(
  lists: IdListStore,
  pipeline: string,
  pages: AsyncIterable<readonly string[]>,
): Promise<void> {
  const list = listOf(lists, pipeline);
  await list.write(pages);
  await list.writeNote({ scope: 'accepted', takenAt: new Date().toISOString() });
}

/**
 * Makes a starting line the baseline. Such a pipeline delivers every row that its line does not list, so it needs no
 * scan of the table.
 */
export async function recordBaseline(
  {
    lists,
    pipeline,
    outbox,
  }: Pick<BaselineRequest, 'lists' | 'pipeline'> & { readonly outbox: OutboxReader },
  { existing }: StartingLine,
): Promise<void> {
  const note = { scope: 'all', takenAt: new Date().toISOString() } as const;
  if (existing === undefined) return listOf(lists, pipeline).writeNote(note);
  // The sampled rows are read again, because the mapping may have changed since the set-up. A deleted row stays in the
  // sample, because a new row that takes its id must still be noticed.
  const first = existing.sample.slice(0, SAMPLE).map(({ id }) => id);
  await listOf(lists, pipeline, existing.list).writeNote({
    ...note,
    ...(await fingerprints(outbox, first, true)),
  });
}

/** The records of a list's first rows. If the ids ever start over, new rows take these first. */
export function sampleOf({ sample = {}, sampleKeys = {}, takenAt }: BaselineList): RememberedId[] {
  const committedAt = Date.parse(takenAt ?? '') || 0;
  return Object.entries(sample).map(([id, checksum]) => {
    const keyChecksum = sampleKeys[id];
    return {
      id,
      // The row was gone at the first start, so any row differs from it.
      checksum: checksum === UNDELIVERABLE_CHECKSUM ? -1 : checksum,
      stamp: keyChecksum === undefined ? undefined : { keyChecksum, committedAt },
    };
  });
}

/** An undeliverable row has no fingerprint, and is left out. */
async function fingerprints(
  outbox: OutboxReader,
  ids: readonly string[],
  keepsGone = false,
): Promise<Sample> {
  const checksums = new Map(keepsGone ? ids.map((id) => [id, UNDELIVERABLE_CHECKSUM]) : []);
  const keys = new Map<string, number>();
  for await (const [rows] of rowsWithIds(outbox, ids))
    for (const row of rows.filter((one) => one !== null)) {
      checksums.delete(row.id);
      if (isUndeliverable(row)) continue;
      checksums.set(row.id, checksumOf(row));
      keys.set(row.id, keyChecksumOf(row.key));
    }
  return { sample: Object.fromEntries(checksums), sampleKeys: Object.fromEntries(keys) };
}

/** The list with this id, or by default a new list. */
function listOf(lists: IdListStore, pipeline: string, id = randomBytes(8).toString('hex')): StoredList {
  return new PagedList(lists, pipeline, BASELINE, id);
}

/**
 * Records the _baseline_: the ids of the rows that the history does not cover.
 *
 * If a pipeline starts on a table that has the rows 1 to 100, the history never gets those rows, and `verify` would
 * report them as missing. No column tells them from rows that really were missed, because ids and timestamps are not in
 * commit order. So their ids are stored.
 *
 * The table is scanned after the log has started, so every row is in the scan or in the log. Rows that still wait in
 * the log are left out of the baseline, because they must be delivered.
 */
export class Baseline {
  readonly #request: BaselineRequest;
  /**
   * The plan of `startFrom`. Its rows are still to be delivered, so they are left out of the baseline like those in the
   * log.
   */
  #start: StartPlan | null = null;

  constructor(request: BaselineRequest) {
    this.#request = request;
  }

  /**
   * If a scan is due, notes that in the store, starts the scan, and waits a few seconds for it. A longer scan continues
   * beside the session. If it is still unfinished when the session ends, the next session repeats it.
   *
   * @param recorded whether the history reaches the offset
   */
  async start(offset: Offset, recorded: boolean, background: Background): Promise<void> {
    const { lists, pipeline } = this.#request;
    const earlier = await baselineLists(lists, pipeline);
    const progress = decodeProgress(offset);
    const scope = scopeDue(earlier, progress, recorded && !(await this.#endsUnscannedGap(offset, earlier)));
    if (scope === null) return;
    if (progress.at.kind === 'repair') this.#start = await StartPlan.load(lists, pipeline);
    const list = listOf(lists, pipeline);
    await list.writeNote({ scope, takenAt: null });
    for (const { list: other, takenAt } of earlier)
      if (takenAt === null) await listOf(lists, pipeline, other).remove();
    const superseded = earlier.filter((other) => scope === 'all' || other.scope === scope);
    await within(
      START_WAIT,
      background.start((signal) => this.#scanWithRetries(list, scope, superseded, signal)),
    );
  }

  /**
   * Whether an unrecorded gap ends at the offset, and no scan has followed it. The first start after a time without a
   * history can fail between beginning its span and noting that a scan is due. The history then reaches the offset, but
   * the scan is still needed.
   */
  async #endsUnscannedGap({ watermark }: Offset, earlier: readonly BaselineList[]): Promise<boolean> {
    const { gaps } = await HistoryNotes.read(this.#request.lists, this.#request.pipeline);
    const isScanned = (since: string): boolean =>
      earlier.some(({ scope, takenAt }) => scope === 'all' && (takenAt ?? '') >= since);
    return [...gaps.values()].some(
      ({ state, endsAt, at }) => state === 'unrecorded' && endsAt === watermark && !isScanned(at),
    );
  }

  async #scanWithRetries(
    list: StoredList,
    scope: ScannedScope,
    superseded: readonly BaselineList[],
    signal: AbortSignal,
  ): Promise<void> {
    const { lists, pipeline, log } = this.#request;
    for (;;) {
      try {
        await this.#scan(list, scope, signal);
        for (const other of superseded) await listOf(lists, pipeline, other.list).remove();
        return;
      } catch (error) {
        if (signal.aborted) return;
        log.warn(
          {
            err: errorFields(error),
            ...(!isRetryable(error) &&
              warning('VERIFY_UNAVAILABLE', 'Correct the cause in err, and restart the pipeline.')),
          },
          'cannot record the existing outbox rows: verify is unavailable meanwhile',
        );
        if (!isRetryable(error)) return;
        await pause(RETRY_DELAY, signal);
      }
    }
  }

  async #scan(list: StoredList, scope: ScannedScope, signal: AbortSignal): Promise<void> {
    const { config, pipeline, log } = this.#request;
    const takenAt = new Date().toISOString();
    const outbox = await config.source.outbox({ pipeline, signal, log });
    const join = new IdJoin();
    try {
      await (outbox as Partial<HorizonOutbox> | null)?.giveWay?.();
      let first: readonly string[] = [];
      const note: Sample & { mayHaveUnread?: true } = {};
      if (outbox)
        await searchRows({ outbox, signal }, join, {
          rows: outbox.scan(scope),
          onRows: (ids) => (first = join.rows === 0 ? ids.slice(0, SAMPLE) : first),
          log: async (logEnd) => {
            if (first.length > 0) Object.assign(note, await fingerprints(outbox, first));
            if (scope !== 'all' || join.rows === 0) return;
            if (!(await this.#leaveOutUnread(join, await logEnd(), signal))) note.mayHaveUnread = true;
          },
          // A row that is recorded too counts as delivered, so the list need not leave it out.
          stored: () => Promise.resolve(),
        });
      await list.write(join.unmatched(PAGE));
      await list.writeNote({ scope, takenAt, ...note });
    } finally {
      await Promise.all([outbox?.close(), join.close()]);
    }
  }

  /**
   * Leaves out the rows that still wait in the log. Returns false if the log cannot be read. The scan then goes on
   * without it, because waiting would leave `verify` unavailable just when it is needed.
   */
  async #leaveOutUnread(join: IdJoin, end: Position, signal: AbortSignal): Promise<boolean> {
    const { config, pipeline, log } = this.#request;
    const add = (ids: readonly string[]): Promise<void> => join.addKnown('pending', ids);
    for await (const page of this.#start?.ids() ?? []) await add(page);
    try {
      // In a new outbox every row waits in the log. Reading stops once all are found, so that later writes to other
      // tables need not be decoded.
      await readUnreadIds(config, { pipeline, signal, log }, end, add, { isEnough: () => join.isBalanced });
      return true;
    } catch (error) {
      signal.throwIfAborted();
      log.warn({ err: errorFields(error) }, 'cannot tell which existing outbox rows still wait in the log');
      return false;
    }
  }
}

function scopeDue(
  earlier: readonly BaselineList[],
  { at, isCommitted }: Progress,
  recorded: boolean,
): ScannedScope | null {
  const unfinished = earlier.filter(({ takenAt }) => takenAt === null);
  // An owner that recorded nothing has advanced this offset.
  if ((!recorded && isCommitted) || unfinished.some(({ scope }) => scope === 'all')) return 'all';
  // Each session of a start snapshot applies the filter to the rows as they are then.
  if (at.kind === 'snapshot' || unfinished.length > 0) return 'filtered-out';
  return earlier.length === 0 ? 'all' : null;
}
