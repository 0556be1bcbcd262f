import { setTimeout as sleep } from 'node:timers/promises';
import { waitUntil } from '@strandline/test-kit';
import { commandOf } from '../arguments.js';
import { textOfFailure } from '../failure.js';
import { countsOf } from '../figures.js';
import { Writers } from '../load/writers.js';
import { Striker } from '../striker.js';
import { Timeline } from '../timeline.js';
import { stateOf, type Unrest } from '../unrest.js';
import type { KafkaPlan } from './setup.js';
import { KafkaStage } from './stage.js';
import { kafkaVerdictOf, type KafkaVerdict } from './verdict.js';
import type { KafkaWorld } from './world.js';

/** After the end of all load and faults everything that committed is handled within this time. */
const QUIET_END = 120_000;
/** Events that are delivered before the first fault. */
const WARM_UP = 100;
const LOOK = 500;

export interface KafkaOutcome extends Pick<KafkaVerdict, 'faults' | 'logs'> {
  readonly plan: KafkaPlan;
  readonly timeline: Timeline;
  readonly figures: KafkaFigures;
}

export type KafkaFigures = KafkaVerdict['counts'] & {
  readonly faults: Readonly<Record<string, number>>;
  readonly lives: number;
  /** Ends of processes that were a documented consequence of a fault. */
  readonly excusedEnds: Readonly<Record<string, number>>;
  /** From the end of load and faults until everything was handled, in ms. */
  readonly rest: number;
};

/** Servers, relays, consumers, load and faults by a plan; then peace, and the verdict. */
export async function runKafkaPlan(plan: KafkaPlan): Promise<KafkaOutcome> {
  const timeline = new Timeline();
  await using stage = await KafkaStage.open(plan, timeline);
  await torment(plan, stage, timeline);
  const loadEnded = Date.now();
  timeline.note('load and faults are over');
  const unrest = await comeToRest(stage, timeline);
  const rest = Date.now() - loadEnded;
  await stage.relays.stop();
  await stage.consumers.stop();
  const { counts, faults, logs } = await kafkaVerdictOf(stage, unrest, loadEnded);
  const crews = [stage.relays, stage.consumers];
  const figures = {
    faults: countsOf(timeline.struck.map(({ name }) => name)),
    lives: crews.reduce((sum, { lives }) => sum + lives.length, 0),
    ...counts,
    excusedEnds: Object.fromEntries(crews.flatMap(({ excused }) => [...excused])),
    rest,
  };
  return { plan, timeline, figures, faults, logs };
}

async function torment(plan: KafkaPlan, stage: KafkaStage, timeline: Timeline): Promise<void> {
  const over = new AbortController();
  const writers = new Writers(() => stage.database.open(), plan.load);
  try {
    // On a slow machine the faults could otherwise be over before the first event has arrived.
    await stage.history.untilSucceeded(WARM_UP, QUIET_END);
    await Promise.all([
      new Striker<KafkaWorld>(stage, timeline).strikeAll(plan.strikes, over.signal),
      sleep(plan.minutes * 60_000),
    ]);
  } finally {
    over.abort();
    await writers.stop();
  }
}

/** Null when everything that committed was handled in time. */
async function comeToRest(stage: KafkaStage, timeline: Timeline): Promise<Unrest | null> {
  const { history, relays, consumers } = stage;
  const isAtRest = async (): Promise<boolean> => {
    const rows = await stage.committed.rows();
    const { succeeded } = history.refresh();
    return rows.every(({ id }) => succeeded.has(id));
  };
  try {
    await waitUntil('everything is handled', isAtRest, { deadlineMs: QUIET_END, everyMs: LOOK });
    return null;
  } catch (error) {
    timeline.note('it does not come to rest');
    return {
      says: error instanceof Error ? error.message : String(error),
      crew: await Promise.all([...relays.alive, ...consumers.alive].map((life) => stateOf(life))),
    };
  }
}

/** All that is known of a run that failed, and the command that repeats it. */
export function kafkaFailureText(outcome: KafkaOutcome): string {
  const { seed, minutes, database } = outcome.plan;
  return textOfFailure(`${database} through Kafka`, commandOf(minutes, seed, database, true), outcome);
}
