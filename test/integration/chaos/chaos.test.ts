import { testSeed } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { failureText } from '../../chaos/src/failure.js';
import { DATABASES } from '../../chaos/src/names.js';
import { drawPlan } from '../../chaos/src/plan.js';
import { runPlan } from '../../chaos/src/run.js';

/** About fifteen faults on each database. `npm run chaos` runs for hours. */
const MINUTES = 1;

describe.each(DATABASES)('%s: a minute of chaos', (database) => {
  test(
    'loses nothing, swaps nothing, has one owner at a time, and comes to rest',
    { timeout: 360_000 },
    async () => {
      const outcome = await runPlan(drawPlan(testSeed, MINUTES, database));
      if (outcome.faults.length > 0) expect.fail(failureText(outcome));
      // It was no run of peace.
      expect(outcome.figures.events).toBeGreaterThan(500);
      expect(outcome.timeline.struck.length).toBeGreaterThan(2);
    },
  );
});
