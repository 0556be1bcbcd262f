import { callRecordOf, type HandlerContext, type OutboxEvent } from '@strandline/core';
import type { RecordedEvent } from '@strandline/pipeline';
import { Client } from './client.js';
import type { Row } from './database.js';
import { PIPELINE } from './oracle.js';
import type { World } from './world.js';

/** Milliseconds by which a time of delivery may precede the end of a successful call, and follow it. */
const EARLY = 3_100;
const LATE = 1_100;
/** Milliseconds in which the owner has saved its last notes, and in which a reader must answer. */
const SAVED_WITHIN = 1_500;
const TIMEOUT = 60_000;

/**
 * Compares the history of each key with the calls of the live handler, which is all that it sees. Every third row is ignored, as by a
 * route that a function wraps. Crashes and failovers may cost a time or a failure, and may never leave a wrong one.
 */
export class StoryOracle {
  readonly #world: World;
  readonly #calls: { readonly row: Row; readonly at: number; readonly hasFailed: boolean }[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  ended(row: Row, event: OutboxEvent, ctx: HandlerContext, hasFailed: boolean): void {
    this.#calls.push({ row, at: this.#world.clock.wall, hasFailed });
    if (!hasFailed && isIgnored(row)) callRecordOf(ctx)?.markIgnored(event);
  }

  /** Call it when the pipeline has caught up. */
  async check(): Promise<void> {
    const world = this.#world;
    await world.sleep(SAVED_WITHIN);
    for (const key of new Set(world.rows.map((row) => row.key))) {
      const outcome = await world.runIn(new Client(world, 'history'), TIMEOUT, async ({ history }) =>
        history?.ofKey(key),
      );
      if (outcome.kind !== 'done') world.oracle.broken('the history cannot be read', key);
      else for (const event of outcome.value?.events ?? []) this.#judge(event);
    }
  }

  #judge(event: RecordedEvent): void {
    const { oracle, rows, scenario, seen, store } = this.#world;
    const { id, state, deliveredAt, trouble } = event;
    const broken = (rule: string): void => {
      oracle.broken(rule, JSON.stringify(event));
    };
    // The rows of a reused id count as one.
    const calls = this.#calls.filter(({ row }) => row.id === id);
    const [failures, successes] = [
      calls.filter((call) => call.hasFailed),
      calls.filter((call) => !call.hasFailed),
    ];
    const time = Date.parse(deliveredAt ?? '');
    const isAt = ({ row, at }: (typeof calls)[number]): boolean =>
      !isIgnored(row) && time >= at - EARLY && time <= at + LATE;
    if (deliveredAt !== undefined && !successes.some(isAt)) broken('a time of delivery is wrong');
    if (state === 'ignored' && !successes.some(({ row }) => isIgnored(row)))
      broken('an event is called ignored');
    const isSimulated = trouble?.error?.message === 'The simulated handler has failed.';
    const counted = isSimulated ? trouble.attempts - Number(state === 'delivered') : 0;
    // A row that could not be mapped fails without a call.
    const isMapped = rows.every((row) => row.id !== id || ['ok', 'flaky', 'poison'].includes(row.fate));
    if (isMapped && counted > failures.length) broken('a story has attempts that were not made');
    if (
      state === 'erased' &&
      store.history.stories(PIPELINE).has(id) &&
      rows.filter((row) => row.id === id).length === 1
    )
      broken('an erased event keeps its story');
    const isCalm =
      scenario.faults.length === 0 && scenario.commands.length === 0 && !this.#world.wasHistoryOff;
    if (isCalm && isMapped && counted !== failures.length) broken('a story lacks attempts');
    if (isCalm && state === 'delivered' && deliveredAt === undefined) broken('a delivery has no time');
    seen.times += Number(deliveredAt !== undefined);
    seen.stories += Number(isSimulated);
  }
}

function isIgnored({ n }: Row): boolean {
  return n % 3 === 2;
}
