import type { Choice, TableFacts } from '@strandline/source-kit/setup';
import { expect, test } from 'vitest';
import { OUTBOX_MAPPING } from '../../src/init/decide-table.js';
import { chooseOnGap } from '../../src/init/guess/on-gap.js';
import { LAYOUTS, table } from './layouts.js';

const CHOICE: Choice = {
  name: 'shop',
  table: { schema: 'public', name: 'outbox' },
  create: false,
  mapping: OUTBOX_MAPPING,
  start: 'now',
  role: 'strandline',
  deadLetters: true,
};
const outbox = (columns: string, facts: Partial<TableFacts> = {}): TableFacts =>
  table('outbox', columns, facts);
const SERIAL = outbox('id bigint; created_at timestamp');
const DELETED = { writes: { inserted: 9, updated: 0, deleted: 9 } };
const DEBEZIUM = 'id uuid; aggregatetype text; aggregateid text; type text; created_at timestamp';

test.each([
  ['an integer id', [SERIAL], 'id', undefined],
  ['a creation time', [outbox('id uuid; created_by bigint; created_at timestamp')], 'created_at', undefined],
  [
    'a time that the source would not find',
    [outbox('id uuid; recorded_at timestamp')],
    'recorded_at',
    ['recorded_at'],
  ],
  ["Debezium's layout with rows", [outbox(DEBEZIUM, { sample: [{ id: '1' }] })], 'created_at', undefined],
  [
    'a new, empty table',
    [outbox('id uuid; aggregateType text; aggregateId text; type text; createdAt timestamp', { sample: [] })],
    'createdAt',
    undefined,
  ],
  ['a table that init creates', [], 'created_at', undefined],
] as const)('init chooses repair for %s', (_, tables, column, snapshotOrder) => {
  const chosen = chooseOnGap(CHOICE, tables);
  expect([chosen.action, chosen.snapshotOrder]).toEqual(['repair', snapshotOrder]);
  expect(chosen.explanation.join(' ')).toContain(`in the order of ${column}, not in commit order`);
});

test.each([
  ['no column gives the order', [outbox('id uuid; created_by bigint; updated_at timestamp')], {}],
  ['get deleted', [SERIAL, { ...SERIAL, ...DELETED }], {}],
  ['get deleted', [{ ...SERIAL, hasDeletes: true }], {}],
  ['Wolverine deletes', [LAYOUTS.wolverine], {}],
  ['@nestjs/outbox deletes', [LAYOUTS.nest], {}],
  ['MassTransit deletes', [LAYOUTS.massTransit], {}],
  ["Debezium's layout", [outbox(DEBEZIUM, { sample: [] })], {}],
] as const)('init leaves the default, and says: %s', (reason, tables, choice) => {
  const { action, explanation, deletesRows } = chooseOnGap({ ...CHOICE, ...choice }, tables);
  expect([action, deletesRows]).toEqual(['stop', /delete|Debezium/.test(reason)]);
  expect(explanation.join(' ')).toContain(reason);
  expect(explanation.join(' ').includes("onGap: 'repair'")).toBe(deletesRows);
});
