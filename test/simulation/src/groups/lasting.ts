import type { Call } from '../world/handlers.js';
import type { Row } from '../world/log.js';
import type { World } from '../world/world.js';
import { groupOf } from './limits.js';

/** Milliseconds. Healthy groups flow while no two of their successes are further apart than `FLOWS`. */
const FLOWS = 5_000;
const HOLDS_LOG = 60_000;

/** Checks that groups which hang or never return cost the others neither their slots nor the log. */
export class Lasting {
  readonly #world: World;
  /** The slots that hanging groups may share. */
  readonly #share: number;
  /** The groups that have had a timeout in this session, and no other outcome since. */
  readonly #timedOut = new Set<string>();
  /** By group, when its latest successful call began. */
  readonly #succeededAt = new Map<string, number>();
  #session = 0;
  #flow = { since: 0, until: -Infinity };
  /** The last time at which healthy groups could be expected to wait: a call hung that nothing could have foretold. */
  #excusedAt = 0;

  constructor(world: World) {
    this.#world = world;
    this.#share = world.scenario.options.concurrency / 4;
  }

  /** The call is not among those of the world yet. */
  started(call: Call): void {
    const { clock, promises } = this.#world;
    if (call.session !== this.#session) {
      this.#session = call.session;
      this.#timedOut.clear();
      this.#flow = { since: clock.now, until: -Infinity };
    }
    const taken = this.#running().filter(
      (one) => this.#timedOut.has(groupOf(one)) && !one.ctx.signal.aborted,
    ).length;
    if (this.#timedOut.has(groupOf(call)) && taken >= this.#share)
      promises.broken ??= `hanging groups exceed their share: "${groupOf(call)}" starts beside ${String(taken)} calls`;
  }

  ended(call: Call, hasSucceeded: boolean): void {
    const { clock } = this.#world;
    const group = groupOf(call);
    if (call.session !== this.#session) return;
    const lastSuccess = this.#succeededAt.get(group) ?? -Infinity;
    if (!call.hangs) this.#timedOut.delete(group);
    else if (call.began > lastSuccess) this.#timedOut.add(group);
    if (!hasSucceeded) return;
    this.#succeededAt.set(group, Math.max(lastSuccess, call.began));
    if (isHealthy(group))
      this.#flow = {
        since: clock.now - this.#flow.until > FLOWS ? clock.now : this.#flow.since,
        until: clock.now,
      };
  }

  /** A row has entered the dead-letter table without having run out of retries. */
  overflowed(row: Row): void {
    const { destination, promises, log } = this.#world;
    const isFirst = log
      .ofKey(row.event.key)
      .every((one) => one.n >= row.n || promises.stateOf(one).letter === 'none');
    if (destination.outages > 0 && isHealthy(row.group) && isFirst)
      promises.broken ??= `an outage of all groups has moved an event to the table: row ${String(row.n)}`;
  }

  check(): void {
    const { clock, log, promises, scenario } = this.#world;
    const times = scenario.commits.flatMap(({ at, keys }) => keys.map(() => at));
    const waited = (row: Row | undefined, since: number): number =>
      clock.now - Math.max(since, times[row?.n ?? -1] ?? Infinity);
    const oldest = log.rows.find((row) => !promises.stateOf(row).isAcknowledged);
    if (clock.now - this.#flow.until <= FLOWS && waited(oldest, this.#flow.since) > HOLDS_LOG)
      promises.broken ??= `a waiting group holds back the watermark: row ${String(oldest?.n)} of "${oldest?.group ?? ''}"`;
    // After an outage of all groups, healthy keys have backoffs of their own.
    const hasHadOutage = scenario.faults.some(({ kind, at }) => kind === 'outage' && at <= clock.now);
    if (hasHadOutage || this.#running().filter(({ hangs }) => hangs).length >= scenario.options.concurrency)
      this.#excusedAt = clock.now;
    const late = log.rows.find((row) => isHealthy(row.group) && !promises.hasSucceeded(row));
    if (waited(late, this.#excusedAt) > FLOWS)
      promises.broken ??= `a healthy group waits beside hanging ones: row ${String(late?.n)}`;
  }

  #running(): Call[] {
    return [...this.#world.calls].filter(({ session }) => session === this.#session);
  }
}

function isHealthy(group: string): boolean {
  return group.startsWith('ok');
}
