import type { OutboxEvent } from '@strandline/core';
import { describe, expect, test } from 'vitest';
import { useManualClock } from '../recovery/world.js';
import { features, threadCalls, type Feature, type Result } from './features.js';
import { origins, type Origin } from './origins.js';
import { nameOf, World, type Row } from './world.js';

/** Crashes after which a delivery counts as looping. */
const CRASH_LOOP = 8;
/** Milliseconds after the expected end, in which an extra call would show. */
const AFTERWARDS = 1_500;

useManualClock();

describe.each(features.map((feature) => [feature.name, feature] as const))('%s', (_name, feature) => {
  const cells = origins.map((origin) => {
    const because = feature.except?.[origin.name]?.because;
    return [because === undefined ? origin.name : `${origin.name} differs: ${because}`, origin] as const;
  });

  test.each(cells)('%s', async (_, origin) => {
    const { result = {}, check } = { ...feature, ...feature.except?.[origin.name] };
    const world = new World();
    await origin.prepare(world, feature.rows);
    try {
      await deliver(world, origin, feature, result);
      checkResult(world, feature.rows, result);
      expect(handledIn(world).filter((event) => !origin.brought(event, world))).toEqual([]);
      check(world);
    } finally {
      await world.finish(world.pipeline.stop());
    }
  });
});

async function deliver(world: World, origin: Origin, feature: Feature, result: Result): Promise<void> {
  const options = { ...origin.options, ...feature.options(world) };
  const start = (): void => {
    origin.deliver(world.pipeline).catch((error: unknown) => (world.error = error));
  };
  world.restart = () => {
    world.define(options);
    if (world.crashes < CRASH_LOOP) start();
  };
  world.define(options);
  await feature.before?.(world);
  start();
  await origin.feed?.(world, feature.rows);
  await feature.during?.(world);
  const count = expectedOf(feature.rows, result).length;
  const isDone = (): boolean =>
    new Set(handledIn(world).map(nameOf)).size >= count &&
    world.deadLetters('waiting').length === (result.parked?.length ?? 0) &&
    (result.parked?.slice(0, 1) ?? []).every((name) => world.failureOf(name) !== undefined);
  await world.until(() => isDone() || world.error !== null || world.crashes >= CRASH_LOOP);
  await world.pass(AFTERWARDS);
}

/** What every cell asserts: nothing is lost, repeated or reordered, and the table has only what it should. */
function checkResult(world: World, rows: readonly Row[], result: Result): void {
  const { parked = [], skipped = [], failsAt, crashesAt } = result;
  const stop = rows.find(({ name }) => name === (failsAt ?? crashesAt));
  expect(world.error).toEqual(
    failsAt === undefined ? null : expect.objectContaining({ code: 'REPLAY_FAILED', key: stop?.key }),
  );
  expect(world.crashes >= CRASH_LOOP).toBe(crashesAt !== undefined);
  expect([world.deadLetters('waiting'), world.deadLetters('skipped')]).toEqual([parked, skipped]);
  expect(world.overlaps).toEqual([]);
  for (const key of new Set(rows.map((row) => row.key))) {
    const expected = expectedOf(rows, result).filter((row) => row.key === key);
    const names = handledIn(world).flatMap((event) => (event.key === key ? [nameOf(event)] : []));
    // A crash repeats the events since the last save.
    const handled = world.crashes > 0 ? [...new Set(names)] : names;
    const length = stop === undefined ? expected.length : handled.length;
    expect(handled).toEqual(expected.slice(0, length).map(({ name }) => name));
    if (stop !== undefined) expect(handled).not.toContain(stop.name);
  }
}

function expectedOf(rows: readonly Row[], { parked = [], skipped = [], dropped = [] }: Result): Row[] {
  const unhandled = new Set([...parked, ...skipped, ...dropped]);
  return rows.filter(({ name }) => !unhandled.has(name));
}

function handledIn(world: World): OutboxEvent[] {
  return [...world.handled, ...threadCalls(world).flatMap(({ handled }) => handled)];
}
