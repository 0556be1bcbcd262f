import { expect, test } from 'vitest';
import type { RowCounts } from '../../src/ledger/records.js';
import { gapDoubts, risksOf, type Findings } from '../../src/verify/findings.js';
import { IdTypes } from '../../src/verify/id-types.js';
import type { RowCheck } from '../../src/verify/row-check.js';

const check = (counts: Partial<RowCounts>, more: Partial<RowCheck> = {}): RowCheck =>
  ({
    counts: { kept: 1, deleted: 0, ...counts },
    reused: new Set(),
    unsure: null,
    mayHaveAgedOut: false,
    ...more,
  }) as unknown as RowCheck;
const reused = new Set(['1']);
const gap = { kind: 'unusable', code: 'LOG_FOREIGN', problem: '' } as const;
const NOTHING: Findings = {
  gap: null,
  isKept: false,
  gaps: [],
  isBaselineUnsure: false,
  check: check({}),
  looksEmptied: false,
  isRetyped: false,
  isRenamed: false,
  abandonsStart: false,
  hasRowsWithoutId: false,
  hasMessages: false,
  late: null,
  early: null,
  changed: 0,
  hasGoneBack: false,
  lostIds: null,
  savedFrom: null,
  hidden: null,
};

test.each<[string, string[], Partial<Findings>]>([
  ['a clean-up may have reached the gap', ['deleted-rows'], { check: check({}, { mayHaveAgedOut: true }) }],
  ['the table looks emptied', ['deleted-rows'], { looksEmptied: true, check: check({ kept: 0 }) }],
  ['it looks so, but has a recorded row', [], { looksEmptied: true }],
  ['all recorded rows were replaced', ['deleted-rows'], { check: check({ kept: 0 }, { reused }) }],
  ['a new type of id explains the absent rows', [], { isRetyped: true, check: check({ deleted: 1 }) }],
  ['a delivered row may be a new one', ['reused-ids'], { check: check({}, { unsure: '1' }) }],
  ['rows have no id', ['missing-ids'], { hasRowsWithoutId: true }],
])('if %s, a gap leaves the doubts %j', (_, codes, findings) => {
  expect(gapDoubts({ ...NOTHING, ...findings }).map(({ code }) => code)).toEqual(codes);
});

test.each<[risk: string, needsMissingRows: boolean, Partial<Findings>]>([
  ['gives up the unread log', false, { gap }],
  ['moves the pipeline', false, { gap, isKept: true }],
  ['takes the offset from another server (db2)', false, { savedFrom: 'db2' }],
  ['may deliver rows that were delivered before', false, { hasGoneBack: true }],
  ['may deliver new rows under used', false, { lostIds: { code: 'reused-ids', problem: '' } }],
  ['gives up the rest of the startFrom', false, { abandonsStart: true }],
  ['delivers the rows that differ from their records (2)', false, { changed: 2 }],
  ['may leave out whole tables', true, { hidden: 'A grant is missing.' }],
  ['may deliver rows before earlier ones', true, { check: check({}, { unsure: '1' }) }],
  ['delivers earlier rows again', true, { isRetyped: true }],
  ['the name of a table has changed', true, { isRenamed: true }],
])('a repair warns that it %s', (risk, needsMissingRows, findings) => {
  expect(risksOf({ ...NOTHING, ...findings }, 1)).toEqual([expect.stringContaining(risk)]);
  expect(risksOf({ ...NOTHING, ...findings }, 0)).toHaveLength(needsMissingRows ? 0 : 1);
});

const UUID = '01234567-89ab-cdef-0123-456789abcdef';

test.each([
  [['1'], ['-2'], false],
  [['1'], [], false],
  [['1'], [UUID], true],
  [['1'], ['1a'], true],
  [['1'], ['2', UUID], false],
  [['a:1'], [`b:${UUID}`], false],
  [['a:1', 'b:1'], ['a:2', `b:${UUID}`], true],
])('after the ids %j, the rows %j show a new type of id: %s', (recorded, rows, isRetyped) => {
  const [before, now] = [new IdTypes(), new IdTypes()];
  before.add(recorded);
  now.add(rows);
  expect(now.replaces(before)).toBe(isRetyped);
});
