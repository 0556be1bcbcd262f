import { remedyOf } from '@strandline/core';
import { describe, expect, test } from 'vitest';
import { NO_TRENDS, type InstanceDetails } from '../../src/status/instance-details.js';
import { NO_DETAILS } from '../../src/status/observer.js';
import { problemsOf, type StoreFacts } from '../../src/status/problems.js';
import { PROBLEMS } from '../../src/support/problem-codes.js';
import { rootCausesOf } from '../../src/status/root-causes.js';

type Place = StoreFacts['errors'][number]['place'];

const source = (failure?: string) =>
  ({ state: 'reconnecting', failure, lagBytes: null, lagEvents: null, reconnects: 1 }) as const;
const STALLED = { unsettled: 5, trends: { ...NO_TRENDS, stalledAfter: 60, stalledFor: 90 } };
const STORE_DOWN = { lettersAvailable: false, sqlStoreUnwritable: true, offsetsAvailable: false } as const;

/** What `status` finds if its own queries of these places fail. */
function seen(
  changes: Partial<InstanceDetails>,
  failed: Place[],
  notOpened: string | null = null,
  offsetsReached = true,
) {
  const details = { ...NO_DETAILS, ...changes };
  const problems = problemsOf({
    state: 'running',
    owned: notOpened === null,
    notOpened,
    offsetsReached,
    details,
    stores: {
      errors: failed.map((place) => ({ place, error: 'ECONNREFUSED' })),
      pausedBy: null,
      heldKeys: 0,
      replayHolds: [],
      parkedKeys: 0,
      noOwner: null,
      failures: [],
      hasUnreadableOwner: false,
      unownedPartitions: null,
    },
  });
  return { problems, causes: rootCausesOf(problems, details) };
}

describe('an outage of the database', () => {
  test.each([
    ['SOURCE_UNREACHABLE', { source: source('PG_UNREACHABLE') }, null],
    ['REOPENING', {}, 'MYSQL_UNREACHABLE'],
  ])('is the one problem %s, which names what else fails', (code, changes, notOpened) => {
    const all = { ...changes, ...STORE_DOWN, ...STALLED, inboxUnavailable: true } as const;
    const { problems, causes } = seen(all, ['source', 'deadLetters'], notOpened);
    expect(causes).toMatchObject([
      { code, severity: 'critical', isOutage: true, error: 'cannot query the source: ECONNREFUSED' },
    ]);
    expect(causes[0]?.message).toMatch(/; the SQL store and an inbox cannot be used either$/);
    expect(causes[0]?.action).toMatch(/^No action needed here/);
    expect(problems.filter(({ causedBy }) => causedBy === code)).toHaveLength(6);
    expect(problems.flatMap(Object.keys)).not.toContain('follows');
  });

  test('needs action if the server refuses the login', () => {
    const { causes } = seen({ source: source('PG_AUTHENTICATION') }, ['source']);
    expect(causes).toMatchObject([{ code: 'SOURCE_UNREACHABLE', isOutage: false }]);
    expect(causes[0]?.message).toBe('the source refuses the login (PG_AUTHENTICATION); reconnecting');
    expect(causes[0]?.action).toContain('credentials');
  });

  test('hides neither an outage of Redis nor halted keys', () => {
    const { causes } = seen({ source: source(), offsetsAvailable: false, halted: 1 }, ['offsets', 'source']);
    expect(causes).toMatchObject([
      { code: 'SOURCE_UNREACHABLE', error: 'cannot query the source: ECONNREFUSED' },
      { code: 'OFFSETS_UNREACHABLE', error: 'cannot query the offset store: ECONNREFUSED' },
      { code: 'KEYS_HALTED' },
    ]);
  });
});

test('Redis is a second problem if it is away together with the database', () => {
  const { causes } = seen({ source: source(), ...STORE_DOWN }, [], null, false);
  expect(causes).toMatchObject([
    { code: 'SOURCE_UNREACHABLE' },
    { code: 'OFFSETS_UNREACHABLE', action: 'Check the offset store and its credentials' },
  ]);
});

test('a start that waits for Redis is one problem', () => {
  const { causes } = seen({}, ['offsets'], 'OFFSETS_UNAVAILABLE', false);
  expect(causes).toMatchObject([{ code: 'REOPENING', error: 'cannot query the offset store: ECONNREFUSED' }]);
});

test.each<[string, Partial<InstanceDetails>, Place]>([
  ['DEAD_LETTERS_UNREACHABLE', STORE_DOWN, 'deadLetters'],
  ['SQL_STORE_UNWRITABLE', { ...STORE_DOWN, lettersAvailable: true }, 'deadLetters'],
  ['OFFSETS_UNREACHABLE', { offsetsAvailable: false }, 'offsets'],
])('an outage of one store is the one problem %s', (code, changes, place) => {
  const { causes } = seen({ ...changes, ...STALLED }, [place]);
  expect(causes).toMatchObject([{ code, severity: 'critical' }]);
  expect(causes[0]?.error).toContain('ECONNREFUSED');
});

test('a query that fails for the command alone is a problem of its own', () => {
  const codes = (changes: Partial<InstanceDetails>, place: Place) =>
    seen(changes, [place]).causes.map(({ code }) => code);
  expect(codes(STORE_DOWN, 'source')).toEqual(['DEAD_LETTERS_UNREACHABLE', 'QUERY_FAILED']);
  expect(codes({ source: source() }, 'deadLetters')).toEqual(['SOURCE_UNREACHABLE', 'QUERY_FAILED']);
});

describe('"No action needed"', () => {
  const actions = (changes: Partial<InstanceDetails>) =>
    seen(changes, []).problems.map(({ action }) => action);

  test('is the whole of any action that says it', () => {
    const all = Object.values(PROBLEMS).map(([, , action]) => remedyOf(action).remedy);
    const calm = all.filter((action) => /no action/i.test(action));
    expect(calm.length).toBeGreaterThan(3);
    expect(calm.filter((action) => !/^No action needed[^.`]*$/.test(action))).toEqual([]);
  });

  test('is also the advice for the consequences of an outage', () => {
    expect([...new Set(actions({ source: source('PG_UNREACHABLE'), ...STORE_DOWN, ...STALLED }))]).toEqual([
      'No action needed here: delivery resumes by itself when the outage ends',
    ]);
  });

  test('is not said beside another problem that needs an action', () => {
    expect(actions({ source: source('PG_UNREACHABLE'), halted: 1 })).toEqual([
      'Wait: delivery resumes by itself when the outage ends',
      expect.stringContaining('retry-all'),
    ]);
  });

  test('is not said of a server that answers, although its error has the code of an outage', () => {
    const failureRemedy = { remedy: 'Allow more connections.' };
    const changes = { source: { ...source('PG_UNREACHABLE'), failureRemedy }, ...STORE_DOWN };
    expect([...new Set(actions(changes))]).toEqual([failureRemedy.remedy]);
    expect(seen(changes, []).causes).toMatchObject([{ isOutage: false }]);
  });
});

test("a standby's refused login is a warning beside an owner that works", () => {
  const standbyRefused = { causeCode: 'PG_AUTHENTICATION', remedy: 'Check the password.' };
  const process = { state: 'running', owned: true, notOpened: null, offsetsReached: true } as const;
  expect(problemsOf({ ...process, details: NO_DETAILS, standbyRefused })).toEqual([
    {
      code: 'LOGIN_REFUSED',
      severity: 'warning',
      message: 'the database refuses new connections (PG_AUTHENTICATION): a standby cannot take over',
      action: 'Check the password.',
      causeCode: 'PG_AUTHENTICATION',
    },
  ]);
});
