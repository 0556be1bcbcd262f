import { testSeed } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { kafkaFailureText, runKafkaPlan } from '../../chaos/src/through-kafka/run.js';
import { drawKafkaPlan } from '../../chaos/src/through-kafka/setup.js';

/** With the start of three brokers and the quiet end it makes about a minute. `npm run chaos -- --kafka` runs for hours. */
const MINUTES = 0.5;
/** The database changes with the seed: the whole way costs a minute. */
const DATABASE = testSeed % 2 === 0 ? 'postgres' : 'mysql';

describe(`${DATABASE} through Kafka: half a minute of chaos`, () => {
  test(
    'from the committed row to the handler on one of three processes: nothing missed, no swap per key, no overlap',
    { timeout: 360_000 },
    async () => {
      const outcome = await runKafkaPlan(drawKafkaPlan(testSeed, MINUTES, DATABASE));
      if (outcome.faults.length > 0) expect.fail(kafkaFailureText(outcome));
      // It was no run of peace.
      expect(outcome.figures.events).toBeGreaterThan(300);
      expect(outcome.figures.terms).toBeGreaterThan(6);
      expect(outcome.timeline.struck.length).toBeGreaterThan(2);
    },
  );
});
