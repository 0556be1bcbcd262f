import { testSeed } from '@strandline/test-kit';
import { expect, test } from 'vitest';
import { drawDbaPlan } from '../../chaos/src/dba/plan.js';
import { dbaText, hasFindings } from '../../chaos/src/dba/report.js';
import { runDbaPlan } from '../../chaos/src/dba/run.js';

// The failover and continuity suites have a case for each restore and promotion. `npm run chaos` draws all endings.
test.each([
  ['postgres', 'unpublish-table'],
  ['mysql', 'promote'],
  ['mariadb', 'promote'],
] as const)(
  '%s, routine DDL and then %s: every row is delivered, or the pipeline stops with the right error',
  { timeout: 300_000 },
  async (database, ending) => {
    let plan = drawDbaPlan(testSeed, database);
    while (plan.steps.at(-1)?.operation !== ending) plan = drawDbaPlan(plan.seed + 1, database);
    const outcome = await runDbaPlan(plan);
    expect(hasFindings(outcome), dbaText(outcome)).toBe(false);
    expect(outcome.steps).toMatchObject(plan.steps);
    expect(outcome.deliveries).toBeGreaterThan(100);
  },
);
