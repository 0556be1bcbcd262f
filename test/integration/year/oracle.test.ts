import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { judge, type Incident, type Life, type Remedy, type Rule } from './oracle.js';

const RESET = 'strandline setup --reset --pipeline orders';

/** The events 11 to 16 of one key. 11 precedes the set-up, and 12 was written during it. */
function lifeWith(changes: Partial<Life> = {}): Life {
  return {
    isPreviewOrCopy: false,
    inherited: [],
    written: [11, 12, 13, 14, 15, 16].map((serial) => ({ serial, key: 'a' })),
    setUps: new Map([['orders', { skipsUpTo: 11, owesAfter: 12 }]]),
    incidents: [],
    rebuilds: [],
    ...changes,
  };
}

function incident(...remedies: Partial<Remedy>[]): Incident {
  const usual = { action: 'strandline verify --repair', pipeline: null, from: 14, upTo: 14, givesUp: null };
  return { touched: true, remedies: remedies.map((remedy) => ({ ...usual, ...remedy })) };
}

function verdictOf(life: Life, serials: number[]): { broken: Rule[]; waiting: number[] } {
  const effects = serials.map((serial) => ({ pipeline: 'orders', key: 'a', serial }));
  const { violations, waiting } = judge(life, effects);
  return { broken: violations.map(({ rule }) => rule), waiting: waiting.map(({ serial }) => serial) };
}

const FINE = { broken: [], waiting: [] };

test('the oracle imports nothing', () => {
  expect(readFileSync(new URL('oracle.ts', import.meta.url), 'utf8')).not.toMatch(/^import|import\(/m);
});

describe('every event takes effect once, in order', () => {
  test('an event that was written during the set-up may fall on either side', () => {
    expect(verdictOf(lifeWith(), [12, 13, 14, 15, 16])).toEqual(FINE);
    expect(verdictOf(lifeWith(), [13, 14, 15, 16])).toEqual(FINE);
  });

  test.each([
    ['a gap', [13, 15, 16]],
    ['a late beginning', [14, 15, 16]],
    ['a repetition', [13, 14, 14, 15, 16]],
    ['a swap', [13, 15, 14, 16]],
  ])('%s is caught', (_, serials) => {
    expect(verdictOf(lifeWith(), serials).broken).toEqual(['every event takes effect once, in order']);
  });

  test('a gap during the set-up is caught', () => {
    const life = lifeWith({ setUps: new Map([['orders', { skipsUpTo: 10, owesAfter: 13 }]]) });
    expect(verdictOf(life, [11, 13, 14, 15, 16]).broken).toEqual(['every event takes effect once, in order']);
  });

  test('the missing end is waited for, in each pipeline', () => {
    const life = lifeWith();
    life.setUps.set('billing', { skipsUpTo: 15, owesAfter: 15 });
    expect(verdictOf(life, [13, 14])).toEqual({ broken: [], waiting: [15, 16, 16] });
  });

  test('a rebuild must apply the whole outbox', () => {
    const life = lifeWith({
      inherited: [{ serial: 3, key: 'a' }],
      rebuilds: [{ pipeline: 'orders', key: null }],
    });
    expect(verdictOf(life, [3, 11, 12, 13, 14, 15, 16])).toEqual(FINE);
    expect(verdictOf(life, [13, 14, 15, 16]).broken).toEqual(['every event takes effect once, in order']);
  });
});

test.each([
  ['an event of another environment', 7],
  ['a row that came with a copy', 3],
  ['a row from before the set-up', 11],
])('%s must not take effect', (_, serial) => {
  const life = lifeWith({ inherited: [{ serial: 3, key: 'a' }] });
  expect(verdictOf(life, [serial, 12, 13, 14, 15, 16]).broken).toEqual([
    'no foreign or earlier event takes effect',
  ]);
});

test('an untouched environment must not stop', () => {
  const life = lifeWith({ incidents: [{ touched: false, remedies: [] }] });
  expect(verdictOf(life, [13, 14, 15, 16]).broken).toEqual(['an untouched environment never stops']);
});

test('each pipeline must resume within three commands', () => {
  const brokenBy = (...remedies: Partial<Remedy>[]): Rule[] =>
    verdictOf(lifeWith({ incidents: [incident(...remedies)] }), [13, 14, 15, 16]).broken;
  expect(brokenBy({}, {}, { pipeline: 'orders' }, { pipeline: 'billing' })).toEqual([]);
  expect(brokenBy({}, {}, {}, {})).toEqual(['delivery resumes within three commands']);
  expect(brokenBy({}, {}, {}, { pipeline: 'orders' })).toEqual(['delivery resumes within three commands']);
});

describe('giving up the events 12 to 14', () => {
  const brokenBy = (isPreviewOrCopy: boolean, remedy: Partial<Remedy>): Rule[] =>
    verdictOf(lifeWith({ isPreviewOrCopy, incidents: [incident({ action: RESET, ...remedy })] }), [15, 16])
      .broken;

  test('is allowed in a copy, if the message said so', () => {
    expect(brokenBy(true, { givesUp: { events: 3 } })).toEqual([]);
    expect(brokenBy(true, { givesUp: { events: null } })).toEqual([]);
    expect(brokenBy(true, { givesUp: { events: 2 }, from: 13 })).toEqual([]);
  });

  test.each([
    ['in production', false, { events: 3 }],
    ['without a word', true, null],
    ['with too low a number', true, { events: 2 }],
  ])('is caught %s', (_, isPreviewOrCopy, givesUp) => {
    expect(brokenBy(isPreviewOrCopy, { givesUp })).toEqual([
      'only a preview or a copy gives up events, and says so',
    ]);
  });

  test('excuses neither later events nor those of another pipeline', () => {
    const givesUp = { events: 3 };
    expect(brokenBy(true, { givesUp, upTo: 13 })).toEqual(['every event takes effect once, in order']);
    expect(brokenBy(true, { givesUp, pipeline: 'billing' })).toEqual([
      'every event takes effect once, in order',
    ]);
  });
});
