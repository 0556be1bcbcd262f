import * as library from 'strandline';
import { describe, expect, test } from 'vitest';
import { loadConfig } from '../../../packages/cli/src/config/load-config.js';
import { withDefaults } from '../../../packages/delivery/src/config/defaults.js';
import { parseOptions } from '../../../packages/delivery/src/config/schema.js';
import { internalsOf } from '../../../packages/pipeline/src/api/internals.js';
import { slotInDatabase } from '../../../packages/postgres/src/continuity/environment.js';
import { optionsWithDefaults } from '../../upgrade/defaults.js';
import { fixture, releases } from '../../upgrade/fixtures.js';

describe.each(releases('defaults'))('defaults of release %s', (release) => {
  const { options, slots, ...configs } = fixture(release, 'defaults');

  test('are still the options and SQL store of its configs, in code and in YAML', async () => {
    const parts = { library, loadConfig, internalsOf, parseOptions, withDefaults };
    const expected = Object.entries(options).map(([name, one]) => [
      name,
      { ...(one as object), defaults: undefined, onPartialReplay: undefined },
    ]);
    expect(await optionsWithDefaults(parts, configs)).toEqual(Object.fromEntries(expected));
  });

  test.each(slots)('give $pipeline in $database the same slot', ({ pipeline, database, slot }) => {
    expect(slotInDatabase(pipeline, database)).toBe(slot);
  });
});
