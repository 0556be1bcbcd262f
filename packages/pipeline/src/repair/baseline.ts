import { randomBytes } from 'node:crypto';
import { SNAPSHOT_PREFIX, type IdListStore, type Logger, type Offset, type Source } from '@strandline/core';
import { pause, within } from '@strandline/core/timing';
import type { PipelineConfig } from '../config/config.js';
import { errorFields } from '../support/error-fields.js';
import { isRetryable } from '../support/errors.js';
import { parseRepairPosition } from '../support/repair-position.js';

const PREFIX = 'baseline:';
/** Milliseconds for which a start waits for the scan, and between two attempts. */
const START_WAIT = 5_000;
const RETRY_DELAY = 5_000;

/** One stored list of rows that `verify` does not judge. */
export interface BaselineList {
  readonly list: string;
  /** `all`: the rows that predate the history. `filtered-out`: those that a start snapshot leaves out. */
  readonly scope: 'all' | 'filtered-out';
  /** When the scan began, ISO 8601. Null until it is complete. */
  readonly takenAt: string | null;
}

interface BaselineRequest {
  readonly pipeline: string;
  readonly source: Source;
  readonly lists: IdListStore;
  readonly log: Logger;
}

export async function baselineLists(lists: IdListStore, pipeline: string): Promise<BaselineList[]> {
  return [...(await lists.notes(pipeline))]
    .filter(([list]) => list.startsWith(PREFIX))
    .map(([list, note]) => ({ ...(JSON.parse(note) as Omit<BaselineList, 'list'>), list }));
}

/** Null for a source without a table. See `Baseline.start`. */
export async function startBaseline(
  { name: pipeline, source, deadLetters }: PipelineConfig,
  offset: Offset,
  recorded: boolean,
  log: Logger,
): Promise<Baseline | null> {
  const lists = source.outbox === undefined ? undefined : deadLetters?.idLists?.();
  if (lists === undefined) return null;
  const baseline = new Baseline({ pipeline, source, lists, log });
  await baseline.start(offset, recorded);
  return baseline;
}

/**
 * Records the ids of the rows that the history can say nothing about. No column tells such a row from one that was missed:
 * ids and timestamps are not in commit order. The scan follows the start of the log, so a row is never in neither.
 */
export class Baseline {
  readonly #request: BaselineRequest;
  readonly #stopping = new AbortController();

  constructor(request: BaselineRequest) {
    this.#request = request;
  }

  /**
   * Notes durably that a scan is due, if one is, and waits a few seconds for it. A longer one continues beside the session.
   *
   * @param recorded whether the history reaches the offset
   */
  async start(offset: Offset, recorded: boolean): Promise<void> {
    const { lists, pipeline } = this.#request;
    await lists.prepare();
    const earlier = await baselineLists(lists, pipeline);
    const scope = scopeDue(earlier, offset, recorded);
    if (scope === null) return;
    const list = PREFIX + randomBytes(8).toString('hex');
    await lists.setNote(pipeline, list, JSON.stringify({ scope, takenAt: null }));
    for (const { list: other, takenAt } of earlier) if (takenAt === null) await lists.remove(pipeline, other);
    const superseded = earlier.filter((other) => scope === 'all' || other.scope === scope);
    await within(START_WAIT, this.#scanWithRetries(list, scope, superseded));
  }

  /** An unfinished scan is repeated by the next session. */
  stop(): void {
    this.#stopping.abort();
  }

  async #scanWithRetries(
    list: string,
    scope: BaselineList['scope'],
    superseded: readonly BaselineList[],
  ): Promise<void> {
    const { lists, pipeline, log } = this.#request;
    const { signal } = this.#stopping;
    for (;;) {
      try {
        await this.#scan(list, scope);
        for (const other of superseded) await lists.remove(pipeline, other.list);
        return;
      } catch (error) {
        if (signal.aborted) return;
        log.warn(
          { err: errorFields(error) },
          'cannot record the existing outbox rows: verify is unavailable meanwhile',
        );
        if (!isRetryable(error)) return;
        await pause(RETRY_DELAY, signal);
      }
    }
  }

  async #scan(list: string, scope: BaselineList['scope']): Promise<void> {
    const { source, lists, pipeline, log } = this.#request;
    const takenAt = new Date().toISOString();
    const outbox = await source.outbox?.({ pipeline, signal: this.#stopping.signal, log });
    try {
      let page = 0;
      for await (const ids of outbox?.scan(scope) ?? []) {
        await lists.setPage(pipeline, list, page, ids);
        page += 1;
      }
    } finally {
      await outbox?.close();
    }
    await lists.setNote(pipeline, list, JSON.stringify({ scope, takenAt }));
  }
}

function scopeDue(
  earlier: readonly BaselineList[],
  { watermark, revision }: Offset,
  recorded: boolean,
): BaselineList['scope'] | null {
  const unfinished = earlier.filter(({ takenAt }) => takenAt === null);
  // An operator's change resets the revision, so this offset was advanced by a process that recorded nothing.
  if ((!recorded && revision > 0) || unfinished.some(({ scope }) => scope === 'all')) return 'all';
  // Each session of a start snapshot applies the filter to the rows as they are then.
  const inSnapshot = watermark.startsWith(SNAPSHOT_PREFIX) && parseRepairPosition(watermark) === null;
  if (inSnapshot || unfinished.length > 0) return 'filtered-out';
  return earlier.length === 0 ? 'all' : null;
}
