import { ormPackages, sourceKinds, testSeed, waitUntil, type DatabaseKind } from '@strandline/test-kit';
import { beforeAll, describe, expect, test, vi } from 'vitest';
import { OrmConnection } from '../../../packages/handlers/src/inbox/orms/connection.js';
import { readPage } from '../../docs/pages.js';
import { CHAINING } from './chains/backlogs.js';
import { clientsOn, hasHooks } from './differential/clients.js';
import { Stage, type Outcome } from './differential/stage.js';
import {
  generate,
  NESTED_SAVEPOINTS,
  plannedFailures,
  PROFILES,
  type ProfileName,
} from './differential/workloads.js';

/** Seeds of each kind of workload; `WORKLOADS=20` is the long run. */
const WORKLOADS = Number(process.env['WORKLOADS'] ?? 1);
const GUIDE = 'docs/guides/shared-transactions.md';

interface AllowedDifference {
  /** Of the guide's section that lists it. */
  readonly heading: string;
  readonly field: keyof Outcome;
  allows(alone: Outcome, shared: Outcome): boolean;
}

const ALLOWED: readonly AllowedDifference[] = [
  {
    // The effects of a transaction that is rolled back run again.
    heading: 'Failures',
    field: 'runs',
    allows: (alone, shared) => Object.entries(alone.runs).every(([id, n]) => (shared.runs[id] ?? 0) >= n),
  },
];

const casesOn = (kind: DatabaseKind) =>
  (Object.keys(PROFILES) as ProfileName[])
    // MySQL has no lock timeout of ours, so the wait for a held row raises no error to catch.
    .filter((profile) => kind === 'postgres' || !profile.startsWith('a held row in'))
    .flatMap((profile) => Array.from({ length: WORKLOADS }, (_, n) => [profile, n] as const));

test.each(ALLOWED)(
  'the guide has the section $heading, which lists a difference in $field',
  ({ heading }) => {
    const headings = readPage(GUIDE).tokens.flatMap((token) => (token.type === 'heading' ? token.text : []));
    expect(headings).toContain(heading);
  },
);

describe.each(sourceKinds.flatMap((kind) => clientsOn(kind).map((client) => [kind, client] as const)))(
  '%s: sharing through %s changes no result',
  (kind, client) => {
    let stages: readonly [alone: Stage, shared: Stage];

    beforeAll(async () => {
      await ormPackages.install();
      stages = [await Stage.create(kind, client, 'alone'), await Stage.create(kind, client, 'shared')];
      return async () => {
        for (const stage of stages) await stage[Symbol.asyncDispose]();
      };
    }, 900_000);

    // On MySQL a savepoint replaces any of its name, so Sequelize fails in this workload also without sharing.
    test.runIf(kind === 'postgres')(
      "of a rollback that could reach an earlier effect's savepoint",
      async () => {
        for (const stage of stages) {
          const { outcome, hasShared } = await stage.run(NESTED_SAVEPOINTS);
          expect([outcome.lists['a'], hasShared]).toEqual(['a1 a2 a3 ', stage.mode === 'shared']);
        }
      },
    );

    test.each(casesOn(kind))('of %s, workload %i', async (profile, n) => {
      const workload = generate(profile, testSeed + n);
      const [alone, shared] = await Promise.all([stages[0].run(workload), stages[1].run(workload)]);
      expect(
        { failed: alone.outcome.failed, surprises: alone.surprises, hasShared: alone.hasShared },
        `without sharing, the workload runs as planned ${JSON.stringify(alone.errors)}`,
      ).toEqual({ failed: plannedFailures(workload), surprises: [], hasShared: false });
      if (profile === 'hooks that throw') expect(alone.outcome.hooks.length > 0).toBe(hasHooks(client));
      expect(shared.hasShared, 'events have shared a transaction').toBe(true);

      const excused = ALLOWED.filter((one) => one.allows(alone.outcome, shared.outcome));
      const compared = { ...shared.outcome };
      for (const { field } of excused) Object.assign(compared, { [field]: alone.outcome[field] });
      const { surprises, errors } = shared;
      expect(compared, JSON.stringify({ surprises, errors })).toEqual(alone.outcome);
    });
  },
);

describe.each(sourceKinds.flatMap((kind) => CHAINING.map((client) => [kind, client] as const)))(
  '%s: chains through %s change no result',
  (kind, client) => {
    let stages: readonly [alone: Stage, chained: Stage];

    beforeAll(async () => {
      await ormPackages.install();
      stages = [await Stage.create(kind, client, 'alone'), await Stage.create(kind, client, 'chained')];
      const spy = vi.spyOn(OrmConnection.prototype, 'chain');
      const hasChained = async (): Promise<boolean> => {
        await stages[1].run(generate('hot rows', testSeed));
        return spy.mock.results.some(({ value }) => value !== null);
      };
      await waitUntil('the inbox chains', hasChained, { deadlineMs: 60_000 });
      spy.mockRestore();
      return async () => {
        for (const stage of stages) await stage[Symbol.asyncDispose]();
      };
    }, 900_000);

    test.each(casesOn(kind))('of %s, workload %i', async (profile, n) => {
      const workload = generate(profile, testSeed + n);
      const [alone, chained] = await Promise.all([stages[0].run(workload), stages[1].run(workload)]);
      expect(alone.outcome.failed).toEqual(plannedFailures(workload));
      expect(chained).toEqual(alone);
    });
  },
);
