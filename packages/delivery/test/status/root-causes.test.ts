import { describe, expect, test } from 'vitest';
import { NO_TRENDS, type InstanceDetails } from '../../src/status/instance-details.js';
import { NO_DETAILS } from '../../src/status/observer.js';
import { problemsOf, type StoreFacts } from '../../src/status/problems.js';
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
