import type { DatabaseKind } from '@strandline/test-kit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { INSTALL_TIMEOUT } from '../packaging/package/project.js';
import { Releases, type Release } from '../shared/releases.js';
import { CountingProject } from './counting-project.js';

const releases = new Releases();
afterAll(() => releases[Symbol.asyncDispose]());

const LONG = { timeout: 300_000 };
const WHOLE = 'replay --from earliest';
/** Keys take their turns in this order. */
const LIST = '--key b --key a';
/** The word AFTER_3 stands for the position of event 3. */
const PART = 'replay --from AFTER_3';

/** The rows of a and b if no event is lost or repeated. */
const EXACT = { a: [3, 4, 5, 6, 7], b: [1, 2] };

interface Run {
  readonly line: string;
  /** With `defaults: '0.7'`, 0.7.0 cleared only for a whole range. Without it, any replay called the hook. */
  readonly hasDefaults: boolean;
  /** The rows that 0.7.0 would have left. */
  readonly rows: typeof EXACT;
  /** Whether it clears all keys again after a kill. */
  readonly startsOver?: true;
  readonly alsoOn?: DatabaseKind;
}

/** Each of them stops at an event of the key a, after b has had all its events. */
const RUNS: readonly Run[] = [
  { line: WHOLE, hasDefaults: true, rows: EXACT, startsOver: true, alsoOn: 'mysql' },
  { line: WHOLE, hasDefaults: false, rows: EXACT },
  { line: `${WHOLE} ${LIST}`, hasDefaults: true, rows: EXACT },
  { line: `${WHOLE} ${LIST}`, hasDefaults: false, rows: EXACT, alsoOn: 'mysql' },
  {
    line: `${PART} --allow-incomplete`,
    hasDefaults: true,
    rows: { ...EXACT, a: [...EXACT.a, 4, 5, 6, 7] },
  },
  { line: PART, hasDefaults: false, rows: { a: [4, 5, 6, 7], b: [] } },
  { line: 'rebuild', hasDefaults: true, rows: EXACT, startsOver: true },
  { line: `rebuild ${LIST}`, hasDefaults: true, rows: EXACT },
];

/** A stopped pipeline that has handled the events of `EXACT`. */
async function project(kind: DatabaseKind, release: Release, hasDefaults = true): Promise<CountingProject> {
  const app = await CountingProject.create(kind, await releases.modules('0.7.0'), hasDefaults);
  await app.deliver(release, 'b', 'b', 'a', 'a', 'a', 'a', 'a');
  return app;
}

function argsOf(app: CountingProject, line: string): string[] {
  return [...line.split(' ').map((word) => (word === 'AFTER_3' ? app.positionOf(3) : word)), '--yes'];
}

function rowsOf(app: CountingProject): typeof EXACT {
  return { a: app.row('a'), b: app.row('b') };
}

describe('the installed 0.7.0', () => {
  beforeAll(() => releases.modules('0.7.0').then(() => undefined), INSTALL_TIMEOUT);

  describe.each(['postgres', 'mysql'] as const)('on %s', (kind) => {
    const runs = RUNS.filter(({ alsoOn }) => kind === 'postgres' || kind === alsoOn);

    describe.each(runs)(
      'has begun $line (defaults: $hasDefaults),',
      ({ line, hasDefaults, rows, startsOver }) => {
        /** Event 8 commits while its key is held. The last two show that nothing is still to come before them. */
        async function expectFinished(app: CountingProject): Promise<void> {
          await app.untilUnfinished(0);
          await app.write('a', 'b');
          expect(rowsOf(app)).toEqual({ a: [...rows.a, 8, 9], b: [...rows.b, 10] });
          expect(await app.succeed('keys', 'list')).not.toMatch(/replay:|half rebuilt/);
        }

        test('which the same command finishes', LONG, async () => {
          await using app = await project(kind, '0.7.0', hasDefaults);
          await app.interrupt('0.7.0', argsOf(app, line), 6);
          const before = app.cleared().length;
          if (!hasDefaults) await app.setUp();
          const held = await app.heldKeys();
          await app.owner('current');
          await app.insert('a');
          expect(await app.succeed(...argsOf(app, line))).toContain('is continued');
          await expectFinished(app);
          // A listed key that is still held starts over.
          expect(app.cleared().slice(before).toSorted()).toEqual(held.toSorted());
        });

        test('which the owner finishes after a kill', LONG, async () => {
          await using app = await project(kind, '0.7.0', hasDefaults);
          await app.kill('0.7.0', argsOf(app, line), 6);
          const before = app.cleared().length;
          if (!hasDefaults) await app.setUp();
          const held = await app.heldKeys();
          await app.insert('a');
          await app.owner('current');
          await expectFinished(app);
          expect(app.cleared().slice(before).toSorted()).toEqual(startsOver ? ['*'] : held.toSorted());
        });
      },
    );
  });

  test.for(['rebuild', `rebuild ${LIST}`])('as the owner finishes a killed %s', LONG, async (line) => {
    await using app = await project('postgres', '0.7.0');
    await app.kill('current', argsOf(app, line), 6);
    await app.insert('a');
    await app.owner('0.7.0');
    await app.untilUnfinished(0);
    await app.write('a', 'b');
    expect(rowsOf(app)).toEqual({ a: [...EXACT.a, 8, 9], b: [...EXACT.b, 10] });
  });

  test('as the owner leaves a killed replay to this release', LONG, async () => {
    await using app = await project('postgres', '0.7.0');
    const replay = argsOf(app, `${PART} --key a --allow-incomplete`);
    await app.kill('current', replay, 6);
    // This one is killed later, so the owner has passed over the replay by the time that it has finished the rebuild.
    await app.kill('current', argsOf(app, 'rebuild --key b --as later'), 2);
    await app.insert('a');
    await app.owner('0.7.0');
    await app.untilUnfinished(1);
    await app.write('b');
    expect(rowsOf(app)).toEqual({ a: [...EXACT.a, 4, 5], b: [...EXACT.b, 9] });

    await app.succeed(...replay);
    await app.write('a');
    expect([app.row('a'), app.cleared()]).toEqual([
      [...EXACT.a, 4, 5, 6, 7, 8, 10],
      ['b', 'b'],
    ]);
  });
});
