import type { ReplayPlan, ReplaySummary } from '@strandline/pipeline';
import { exempt } from '../../exemptions.js';
import type { Row } from '../../recovery/database.js';
import { nameOf } from '../../recovery/oracle.js';
import type { Process } from '../../recovery/process.js';
import { KEYS } from '../../recovery/scenario.js';
import type { Bookmark } from '../key-replays.js';
import type { Application } from './application.js';
import type { Request } from './request.js';
import { isOrdered, type Generation } from './table.js';
import type { RebuildWorld } from './world.js';

/** The attempt that has completed a rebuild. */
export interface Completion {
  readonly summary: ReplaySummary;
  readonly process: Process;
  readonly plan: ReplayPlan | undefined;
  /** The number of rows when it began. The keys that it clears get them all, however old its plan is. */
  readonly rows: number;
}

/** What a rebuild owes, by the state of the world when the operator first asked for it. */
export class Verdict {
  readonly bookmark: Bookmark | null;
  readonly rows: readonly Row[];
  readonly #stage: RebuildWorld;
  readonly #calls: Application['liveCalls'];
  readonly #discarded: ReadonlySet<Row>;

  constructor(stage: RebuildWorld) {
    this.#stage = stage;
    this.bookmark = stage.bookmark;
    this.rows = [...stage.rows];
    this.#calls = [...stage.application.liveCalls];
    this.#discarded = new Set(stage.discarded);
  }

  /** The keys that a completed command must have rebuilt or reported. */
  wantedKeys({ keys: { key, keys, keysChangedSince } }: Request): readonly string[] {
    if (keysChangedSince === undefined) return keys ?? (key === undefined ? KEYS : [key]);
    const rows =
      'time' in keysChangedSince
        ? this.#changedSince(Date.parse(keysChangedSince.time))
        : this.rows.slice(this.bookmark?.rows).filter(isOrdered);
    return KEYS.filter((one) => rows.some((row) => row.key === one && !this.#stage.lost.has(row)));
  }

  /** The rows that have committed since a time, or that the handler was given since. */
  #changedSince(since: number): Row[] {
    return [
      ...this.rows.filter((row) => row.time >= since && isOrdered(row)),
      ...this.#calls.flatMap(({ row, time }) => (time >= since ? [row] : [])),
    ];
  }

  /** Whether the key can lack events: they have expired, are lost with the log, cannot be delivered, or do not exist. */
  mayBeIncomplete(key: string): boolean {
    const { rows, discarded, world, losses } = this.#stage;
    return (
      world.scenario.setup.expires ||
      losses.count > 0 ||
      rows.some((row) => row.key === key && row.fate === 'unreadable') ||
      !this.rows.some((row) => row.key === key && isOrdered(row) && !discarded.has(row))
    );
  }

  judge(request: Request, { summary, process, plan, rows }: Completion): void {
    const stage = this.#stage;
    const { complete, incompleteKeys = [], unsettledKeys = [] } = summary;
    const { name, handler, allowIncomplete } = request;
    const table = stage.application.tables[handler];
    const wanted = this.wantedKeys(request);
    const { keysChangedSince: since } = request.keys;
    const time = since !== undefined && 'time' in since ? Date.parse(since.time) : null;
    // A selection by time may say that it cannot know every key.
    const isUncertain = time !== null && !complete && summary.omissions.length > 0;
    // The run that is continued may have cleared them.
    const promised = plan === undefined || plan.unfinished === 'continued' ? [] : (plan.keys ?? KEYS);
    if (isUncertain && !KEYS.some((key) => this.mayBeIncomplete(key)))
      stage.broken('a selection by time is doubted needlessly', summary.omissions.join(' '));
    if (time !== null && !isUncertain)
      stage.seen.lateKeys += wanted.filter((key) =>
        this.rows.every((row) => row.key !== key || row.time < time),
      ).length;
    if (complete && incompleteKeys.length > 0) stage.broken('an incomplete rebuild says complete', name);
    for (const key of KEYS) {
      const generation = table.generations(key).findLast(({ clearedBy }) => clearedBy?.replay === name);
      const isClearedNow = generation?.clearedBy?.process === process;
      const reason = incompleteKeys.find((one) => one.key === key)?.reason;
      if (promised.includes(key) && reason === undefined && !isClearedNow)
        stage.broken('a key of the plan is not cleared', `key ${key} by ${name}`);
      if (reason !== undefined) {
        stage.seen.incomplete += 1;
        if (isClearedNow && !allowIncomplete) stage.broken('an incomplete key is cleared', `key ${key}`);
        if (!this.mayBeIncomplete(key) && !(reason.includes('holds this key') && stage.everHeld.has(key)))
          stage.broken('a complete key is listed as incomplete', `key ${key}: ${reason}`);
      } else if (generation === undefined) {
        if (wanted.includes(key) && !isUncertain) stage.broken('a key is left out', `key ${key} by ${name}`);
      } else if (isClearedNow || wanted.includes(key))
        this.#judgeKey(
          request,
          key,
          generation,
          isClearedNow ? rows : this.rows.length,
          unsettledKeys.includes(key),
        );
    }
  }

  /** Another command may have cleared the key since it was released, so this judges what the key held until then. */
  #judgeKey(
    { name, handler }: Request,
    key: string,
    generation: Generation,
    rows: number,
    isUnsettled: boolean,
  ): void {
    const stage = this.#stage;
    const { tables } = stage.application;
    // A row without a key belongs to the key once the handler has had it.
    const missing = tables[handler]
      .missing(key, generation, rows)
      .filter((row) => isOrdered(row) || generation.earlier.has(row));
    // The live pipeline delivers the rest of an unsettled key, which the end of the schedule checks. Nothing does for a named handler.
    const lost = missing.find((row) => !isUnsettled || (handler !== 'live' && generation.earlier.has(row)));
    const byOwner = tables.live
      .generations(key)
      .flatMap(({ entries }) => entries.flatMap(({ row, by }) => (by.replay === null ? [row] : [])));
    const discarded = generation.entries.find(
      ({ row }) => this.#discarded.has(row) && !exempt('ranMeanwhile', byOwner.includes(row)),
    );
    if (generation.damage !== undefined)
      stage.broken('a rebuild completes with a damaged key', `key ${key} in ${name}, ${generation.damage}`);
    if (lost !== undefined)
      stage.broken(
        isUnsettled ? 'an unsettled key has lost an event' : 'a completed rebuild lacks an event',
        `${nameOf(lost)} in ${name}`,
      );
    if (discarded !== undefined)
      stage.broken('a rebuild applies a discarded event', `${nameOf(discarded.row)} in ${name}`);
    if (isUnsettled) stage.reportedUnsettled.add(generation);
    stage.seen[isUnsettled ? 'unsettled' : 'rebuilt'] += 1;
  }
}
