import { recordOf } from '@strandline/core';
import { databaseKinds } from '@strandline/test-kit';
import { describe, expect, test } from 'vitest';
import { DELICATE, hasDefaults } from '../../upgrade/configured-pipeline.js';
import { fixture, releases } from '../../upgrade/fixtures.js';
import { untilParked } from '../../upgrade/recovery-pipeline.js';
import { restoreConfigured, roleDatabases } from './upgrade-stage.js';

const database = roleDatabases();

describe.each(releases('postgres-configs'))('configs of release %s', (release) => {
  describe.each(databaseKinds)('on %s', (kind) => {
    const configs = fixture(release, `${kind}-configs`);

    test.for(Object.entries(configs))(
      'with %s, its offset, pause, hold and any dead letters continue',
      async ([, stored]) => {
        const golden = await restoreConfigured(await database(kind), stored);
        const hasStore = stored.config !== 'none';
        if (!hasDefaults(stored.config)) {
          await using early = golden.define();
          await expect(early.start()).rejects.toThrow('is not set up for this one');
          await golden.setUp();
        }
        await golden.insert({ 5: 'held', 6: DELICATE.key, 7: 'a' });
        await using pipeline = golden.define();
        expect(await pipeline.control.controls()).toEqual(stored.controls);
        const letters = (await pipeline.deadLetters?.list()) ?? [];
        expect(letters.map((letter) => ({ ...letter, event: recordOf(letter.event) }))).toEqual(
          stored.letters,
        );

        await pipeline.start();
        expect([pipeline.status().paused, golden.live]).toEqual(['operator', []]);
        await pipeline.control.resume();
        await golden.untilHandled(7);
        if (hasStore) {
          await untilParked(pipeline, 3);
          await pipeline.retryAll();
        }
        await golden.untilHandled(6);
        expect(golden.live.toSorted()).toEqual(hasStore ? ['2', '3', '6', '7'] : ['6', '7']);
        await pipeline.control.release('held');
        await golden.untilHandled(5);

        if (hasStore) {
          expect(golden.idsOf(DELICATE.key)).toEqual(['2', '3', '6']);
          expect(golden.events.find(({ id }) => id === '2')).toMatchObject({ payloadText: DELICATE.payload });
        }
        expect(Object.keys(await golden.offsets())).toEqual(Object.keys(stored.offsets));
      },
    );
  });
});
