import type { OutboxEvent } from '@strandline/core';
import { describe, expect, test } from 'vitest';
import { features, threadCalls, type Feature, type Result } from './features.js';
import { origins, type Origin } from './origins.js';
import { nameOf, OriginHarness, type Row } from './origin-harness.js';
import { useManualClock } from '../../../delivery/test/helpers/manual-clock.js';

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
    const harness = new OriginHarness();
    await origin.prepare(harness, feature.rows);
    try {
      await deliver(harness, origin, feature, result);
      checkResult(harness, feature.rows, result);
      expect(handledIn(harness).filter((event) => !origin.brought(event, harness))).toEqual([]);
      check(harness);
    } finally {
      await harness.finish(harness.pipeline.stop());
    }
  });
});

async function deliver(
  harness: OriginHarness,
  origin: Origin,
  feature: Feature,
  result: Result,
): Promise<void> {
  const options = { ...origin.options, ...feature.options(harness) };
  const start = (): void => {
    origin.deliver(harness.pipeline).catch((error: unknown) => (harness.error = error));
  };
  harness.restart = () => {
    harness.define(options);
    if (harness.crashes < CRASH_LOOP) start();
  };
  harness.define(options);
  await feature.before?.(harness);
  start();
  await origin.feed?.(harness, feature.rows);
  await feature.during?.(harness);
  const count = expectedOf(feature.rows, result).length;
  const isDone = (): boolean =>
    new Set(handledIn(harness).map(nameOf)).size >= count &&
    harness.deadLetters('waiting').length === (result.parked?.length ?? 0) &&
    (result.parked?.slice(0, 1) ?? []).every((name) => harness.failureOf(name) !== undefined);
  await harness.until(() => isDone() || harness.error !== null || harness.crashes >= CRASH_LOOP);
  await harness.pass(AFTERWARDS);
}

/** Asserts that no event is lost, repeated or reordered, and that the table has only the expected dead letters. */
function checkResult(harness: OriginHarness, rows: readonly Row[], result: Result): void {
  const { parked = [], skipped = [], failsAt, crashesAt } = result;
  const stop = rows.find(({ name }) => name === (failsAt ?? crashesAt));
  expect(harness.error).toEqual(
    failsAt === undefined ? null : expect.objectContaining({ code: 'REPLAY_FAILED', key: stop?.key }),
  );
  expect(harness.crashes >= CRASH_LOOP).toBe(crashesAt !== undefined);
  expect([harness.deadLetters('waiting'), harness.deadLetters('skipped')]).toEqual([parked, skipped]);
  expect(harness.overlaps).toEqual([]);
  for (const key of new Set(rows.map((row) => row.key))) {
    const expected = expectedOf(rows, result).filter((row) => row.key === key);
    const names = handledIn(harness).flatMap((event) => (event.key === key ? [nameOf(event)] : []));
    // A crash repeats the events since the last save.
    const handled = harness.crashes > 0 ? [...new Set(names)] : names;
    const length = stop === undefined ? expected.length : handled.length;
    expect(handled).toEqual(expected.slice(0, length).map(({ name }) => name));
    if (stop !== undefined) expect(handled).not.toContain(stop.name);
  }
}

function expectedOf(rows: readonly Row[], { parked = [], skipped = [], dropped = [] }: Result): Row[] {
  const unhandled = new Set([...parked, ...skipped, ...dropped]);
  return rows.filter(({ name }) => !unhandled.has(name));
}

function handledIn(harness: OriginHarness): OutboxEvent[] {
  return [...harness.handled, ...threadCalls(harness).flatMap(({ handled }) => handled)];
}
