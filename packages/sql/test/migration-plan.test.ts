import { expect, test } from 'vitest';
import { planMigrations } from '../src/migrations/plan.js';
import type { MigrationSession, VersionedSchema } from '../src/migrations/schema.js';

const schema: VersionedSchema = {
  dialect: 'mysql',
  lock: 'lock',
  namespace: null,
  tables: ['letters', 'keys', 'marker'],
  migrations: [{ version: 1, description: 'create', pending: () => [] }],
  storedVersions: (_, catalog) => Promise.resolve(catalog.has('marker') ? { lowest: 1, highest: 1 } : null),
  newerError: () => new Error('newer'),
  busyError: () => new Error('busy'),
};

test.each([1, 2])(
  'a store that another process installs after %i queries does not seem to have lost a table',
  async (before) => {
    let queries = 0;
    const session: MigrationSession = {
      run: () => Promise.resolve({ rows: (queries += 1) > before ? [{ name: 'id', expression: null }] : [] }),
    };
    expect(await planMigrations(session, schema)).toMatchObject({ from: null });
  },
);
