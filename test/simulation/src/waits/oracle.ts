/*
 * The rules for waiting keys. A schedule lasts 130 seconds, and its waiting keys have short or long calls and delays. Up to three
 * faults or commands strike, half of them while the first keys overflow.
 *
 * - While healthy keys flow, the saved watermark is at most a minute old. That minute starts again after a takeover, a pause or an
 *   outage.
 * - Within a session, a waiting key is not called before its time, and keeps its count of attempts. It is never parked.
 * - An outage moves no healthy key to the table.
 * - The lag covers every dead letter that is on its way, and none of a held key.
 */
import type { Call } from '../world/handlers.js';
import type { Row } from '../world/log.js';
import { PIPELINE } from '../world/member.js';
import type { World } from '../world/world.js';

/** Milliseconds. Healthy keys flow while no two of their successes are further apart than `FLOWS`. */
const FLOWS = 5_000;
const HOLDS_LOG = 60_000;
/** Milliseconds within which an owner knows of a change in the table or of the holds. */
const NOTICED_WITHIN = 8_000;

/** Checks that a waiting key holds nothing back, loses nothing by that, and counts as lag. It sees calls, the table and `status()`. */
export class WaitOracle {
  readonly #world: World;
  /** For each row, its last call, and the time before which it has asked not to be called again. */
  readonly #last = new Map<
    Row,
    { readonly session: number; readonly attempt: number; readonly dueAt: number }
  >();
  #session = 0;
  #sessionSince = 0;
  #flow = { since: 0, until: -Infinity };

  constructor(world: World) {
    this.#world = world;
    this.#checkEachSecond();
  }

  started({ rows: [row], session, ctx }: Call): void {
    const { clock, promises } = this.#world;
    const last = row && this.#last.get(row);
    if (row === undefined || last?.session !== session || this.#isOperatedOn(row.event.key)) return;
    if (clock.now < last.dueAt - 1)
      promises.broken ??= `a waiting key is called early: row ${String(row.n)}, due at ${String(last.dueAt)}`;
    if (ctx.attempt !== last.attempt)
      promises.broken ??= `a waiting key has another attempt: ${String(ctx.attempt)} for row ${String(row.n)}`;
  }

  /** The call has ended without success, and has asked for this delay. */
  waits({ rows: [row], session, ctx }: Call, delay: number, isDeferral: boolean): void {
    const attempt = ctx.attempt + (isDeferral ? 0 : 1);
    if (row !== undefined) this.#last.set(row, { session, attempt, dueAt: this.#world.clock.now + delay });
  }

  ended({ rows: [row] }: Call, hasSucceeded: boolean): void {
    const { now } = this.#world.clock;
    if (row !== undefined) this.#last.delete(row);
    if (!hasSucceeded || row === undefined || !isHealthy(row.event.key)) return;
    this.#flow = { since: now - this.#flow.until > FLOWS ? now : this.#flow.since, until: now };
  }

  /** The dead-letter table has stored a row. */
  stored(row: Row, reason: string): void {
    const { destination, promises } = this.#world;
    if (reason !== 'overflow' && !this.#isOperatedOn(row.event.key))
      promises.broken ??= `a waiting key is parked: row ${String(row.n)}, as ${reason}`;
    if (isHealthy(row.event.key) && destination.outages > 0)
      promises.broken ??= `an outage has moved an event to the table: row ${String(row.n)}`;
  }

  #checkEachSecond(): void {
    const { clock, promises } = this.#world;
    clock.after(1_000, () => {
      if (this.#world.isQuiet) return;
      if (promises.seen.terms !== this.#session)
        [this.#session, this.#sessionSince] = [promises.seen.terms, clock.now];
      this.#checkWatermark();
      this.#checkLag();
      this.#checkEachSecond();
    });
  }

  #checkWatermark(): void {
    const { clock, log, promises, scenario } = this.#world;
    const oldest = log.rows.find((row) => !promises.stateOf(row).isAcknowledged);
    if (oldest === undefined || clock.now - this.#flow.until > FLOWS) return;
    const committedAt = scenario.commits.flatMap(({ at, keys }) => keys.map(() => at))[oldest.n] ?? Infinity;
    // The minute starts again after a fault of the process or its stores, and after a pause.
    const ends = scenario.faults.flatMap((fault) =>
      fault.at <= clock.now && !('key' in fault) ? fault.at + ('lasts' in fault ? fault.lasts : 0) : [],
    );
    if (clock.now - Math.max(committedAt, this.#flow.since, this.#sessionSince, ...ends) > HOLDS_LOG)
      promises.broken ??= `a waiting key holds back the watermark: row ${String(oldest.n)} of ${oldest.event.key}`;
  }

  /** Every dead letter is lag, unless an operator has had a hand in its key. Those of a held key never are. */
  #checkLag(): void {
    const { clock, letters, log, owner, promises, scenario } = this.#world;
    if (owner === null || clock.now - this.#sessionSince < NOTICED_WITHIN) return;
    const waiting = letters.all(PIPELINE).filter(({ state }) => state === 'waiting');
    const pending = waiting.filter(
      ({ event }) => !this.#isOperatedOn(event.key) && !promises.hasSucceeded(log.rowOf(event)),
    );
    const isHeld = (key: string): boolean =>
      scenario.faults.some(
        (fault) => fault.kind === 'hold' && fault.key === key && fault.at === 0 && clock.now < fault.lasts,
      ) && !scenario.faults.some((fault) => 'key' in fault && fault.key === key && fault.at > 0);
    const { owned, unsettled, storedEvents = 0, oldestCommit } = owner.pipeline.status();
    // It has claimed the offset, and has then failed to open a store. Such a process reports no lag.
    if (!owned) return;
    if (unsettled + storedEvents < pending.length || (pending.length > 0 && oldestCommit === null))
      promises.broken ??= `the lag leaves out dead letters: ${String(storedEvents)} of ${String(pending.length)}`;
    const stored = log.rows.filter((row) => promises.stateOf(row).letter !== 'none');
    if (storedEvents > 0 && stored.every(({ event }) => isHeld(event.key)))
      promises.broken ??= `the lag counts a held key: ${String(storedEvents)} events`;
  }

  /** A hold, a retry or a park ends a backoff. */
  #isOperatedOn(key: string): boolean {
    const { scenario, clock } = this.#world;
    return scenario.faults.some((fault) => 'key' in fault && fault.key === key && fault.at <= clock.now);
  }
}

function isHealthy(key: string): boolean {
  return key.startsWith('ok');
}
