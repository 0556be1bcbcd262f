import { killInstants, sourceKinds, type KillPoint, testRandom } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { ParkingStage } from './parking-stage.js';
import type { NextLife } from './reborn-pipeline.js';

/** The number of kill points in the first test; the others use a fraction. Each run draws them from hundreds. */
const KILLS = Number(process.env['PARKING_KILLS'] ?? 4);
/** Each kill point restarts the process up to four times, on a busy machine. */
const TIMEOUT = { timeout: 120_000 + KILLS * 10_000 };
/** The number of statements that a restarted process sends until it has caught up. */
const STATEMENTS_OF_A_RESTART = 24;

/** Draws `count` kill points, one from each equal share of the statements. */
function drawPoints(count: number, statements: number): KillPoint[] {
  const all = statements * killInstants.length;
  return Array.from({ length: Math.min(count, all) }, (_, index) => {
    const at = Math.floor(((index + testRandom()) * all) / Math.min(count, all));
    return {
      statement: 1 + Math.floor(at / killInstants.length),
      instant: killInstants[at % killInstants.length] ?? 'before',
    };
  });
}

/** Runs a scenario once without a kill, to count its statements, and then once for each kill point. */
async function runWithKills(
  stage: ParkingStage,
  count: number,
  scenario: (round: string) => Promise<void>,
): Promise<void> {
  const { pipeline } = stage;
  await pipeline.plant(null);
  await scenario('0');
  const points = drawPoints(count, await pipeline.statements());
  const again = drawPoints(points.length, STATEMENTS_OF_A_RESTART);
  for (const [index, point] of points.entries()) {
    // Every second round also kills the restarted process.
    const next = index % 2 === 0 ? null : (again[(index * 7) % again.length] ?? null);
    await pipeline.plant(point, next);
    await scenario(String(index + 1));
  }
  await stage.check();
  // A round may send fewer statements than the first, and never reach its kill point.
  expect(pipeline.kills, 'kills').toBeGreaterThanOrEqual(Math.max(1, Math.floor(points.length * 0.7)));
}

describe.each(sourceKinds)('%s: SIGKILL at any step loses and reorders no event', (kind) => {
  test('when a key is parked, fails once more, and is released', TIMEOUT, async () => {
    await using stage = await ParkingStage.open(kind);
    await runWithKills(stage, KILLS, async (round) => {
      const [a, b, c] = [`a${round}`, `b${round}`, `c${round}`];
      await stage.break(`${a}/2`);
      await stage.insert(a, b, a, a, c, a, b);
      await stage.untilWaiting(a, 3);
      const parked = stage.moment;
      await stage.insert(a, b, c);
      await stage.untilWaiting(a, 4);
      await stage.untilHandled(b, c);
      stage.hasRested(a, parked, 1);

      // The handler still fails, so the key is parked again at the same event.
      await stage.retry(a);
      await stage.untilWaiting(a, 4, 2);

      await stage.break();
      await stage.retry(a);
      await stage.untilSucceeded(`${a}/2`);
      // These arrive while the dead letters are handled, and queue behind them.
      await stage.insert(a, b, a);
      await stage.untilHandled(a, b);
      await stage.untilAllLive();
      await stage.insert(a, c);
      await stage.untilHandled(a, c);
    });
  });

  if (kind === 'postgres')
    test(
      'when a redelivered event fails, and is parked in front of the dead letters of its key',
      TIMEOUT,
      async () => {
        await using stage = await ParkingStage.open(kind);
        const { pipeline } = stage;
        const points = drawPoints(KILLS / 3, STATEMENTS_OF_A_RESTART);
        for (const [round, killAt] of points.entries()) {
          const [a, b] = [`a${String(round)}`, `b${String(round)}`];
          // This process saves no offset, so the next one repeats its events.
          await pipeline.restart({ tuning: { commitInterval: 60_000 } });
          await stage.break(`${a}/3`);
          await stage.insert(a, b, a, a, a);
          await stage.untilWaiting(a, 2);
          await stage.untilHandled(b);

          await stage.kill([`${a}/2`, `${a}/3`], { killAt });
          await stage.untilWaiting(a, 3);
          await stage.insert(a, b);
          await stage.untilWaiting(a, 4);
          await stage.break();
          await stage.retry(a);
          await stage.untilHandled(a, b);
          await stage.untilAllLive();
        }
        await stage.check();
        expect(pipeline.kills, 'kills').toBeGreaterThan(points.length * 1.7);
      },
    );
});

// These vary the pipeline's timing. The cases above already interrupt the statements of each store.
describe('SIGKILL at any step loses and reorders no event', () => {
  test('when released dead letters are handled before the log redelivers them', TIMEOUT, async () => {
    await using stage = await ParkingStage.open('postgres');
    const { pipeline } = stage;
    const points = drawPoints(KILLS / 3, STATEMENTS_OF_A_RESTART * 2);
    for (const [round, killAt] of points.entries()) {
      const a = `a${String(round)}`;
      await pipeline.restart({ tuning: { commitInterval: 60_000 } });
      await stage.break(`${a}/2`);
      await stage.insert(a, a, a, 'slow', 'slow', 'slow', 'slow', a);
      await stage.untilWaiting(a, 3);
      await stage.retry(a);

      // With so small a window, reading continues only after a slow handler has ended.
      const tuning = { commitInterval: 20, parking: { poll: 10 }, window: { events: 3 } };
      await stage.kill([], { killAt, tuning });
      await stage.insert(a);
      await stage.untilHandled(a, 'slow');
      await stage.untilAllLive();
      await stage.insert(a);
      await stage.untilHandled(a);
    }
    await stage.check();
    expect(pipeline.kills, 'kills').toBeGreaterThanOrEqual(points.length);
  });

  test('when the log redelivers handled dead letters, and they then fail', TIMEOUT, async () => {
    await using stage = await ParkingStage.open('postgres');
    const { pipeline } = stage;
    const points = drawPoints(KILLS / 3, STATEMENTS_OF_A_RESTART);
    for (const [round, killAt] of points.entries()) {
      const [a, b] = [`a${String(round)}`, `b${String(round)}`];
      await pipeline.restart({ tuning: { commitInterval: 60_000 } });
      await stage.break(`${a}/2`);
      await stage.insert(a, a, a, b, b, b, b, a, a);
      await stage.untilWaiting(a, 4);
      await stage.retry(a);

      // This process handles all dead letters. Held events fill its window before it reads them from the log.
      await stage.kill([], {
        tuning: { commitInterval: 20, parking: { poll: 10 }, window: { events: 3 } },
        behaviour: { hold: [b] },
      });
      await stage.untilHandled(a);
      await stage.kill([`${a}/4`], { killAt });
      await stage.untilWaiting(a, 2);
      await stage.break();
      await stage.retry(a);
      await stage.insert(a);
      await stage.untilHandled(a, b);
      await stage.untilAllLive();
    }
    await stage.check();
    expect(pipeline.kills, 'kills').toBeGreaterThan(points.length * 2.7);
  });

  test('when a hot key overflows into the dead-letter table', TIMEOUT, async () => {
    await using stage = await ParkingStage.open('postgres', { maxPerKey: 3, overflow: 'park' });
    await runWithKills(stage, KILLS / 2, async (round) => {
      const [hot, b] = [`hot${round}`, `b${round}`];
      await stage.insert(hot, b, hot, hot, hot, hot, b, hot);
      await stage.untilSucceeded(`${hot}/4`);
      await stage.insert(hot, b, hot, hot);
      await stage.untilHandled(hot, b);
      await stage.untilAllLive();
      await stage.insert(hot);
      await stage.untilHandled(hot);
    });
  });
});

test('an overflowed event that was handled, and not marked before a kill, leaves the table by itself', async () => {
  await using stage = await ParkingStage.open('postgres', { maxPerKey: 3, overflow: 'park' });
  const polling = (poll: number): NextLife => ({
    tuning: { maxPerKey: 3, overflow: 'park', commitInterval: 20, parking: { poll } },
  });
  await stage.pipeline.restart(polling(600_000));
  await stage.insert('hot', 'hot', 'hot', 'hot');
  await stage.untilWaiting('hot', 1, 0);

  // With the row locked, the next process can handle the dead letter but cannot mark it.
  await using lock = await stage.outbox.session();
  await lock.begin();
  await lock.run('select 1 from strandline_dead_letters for update');
  await stage.pipeline.restart({});
  await stage.untilHandled('hot');
  await stage.kill([], polling(1_000));
  expect(await stage.waiting('hot')).toHaveLength(1);
  await lock.rollback();

  await stage.check();
});
