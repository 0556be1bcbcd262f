import type { OrderCandidate } from '@strandline/source-kit';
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
/** `id` and `key` are text, unless they are among these columns. */
function ordered(
  kinds: Record<string, OrderCandidate['kind']>,
  ...uniqueKeys: string[][]
): Pick<TableFacts, 'order'> {
  const columns = Object.entries({ id: 'other', key: 'other', ...kinds } as const).map(([name, kind]) => ({
    name,
    kind,
  }));
  return { order: { columns, uniqueKeys } };
}
const COUNTED = ordered({ id: 'counter' });
const SERIAL = outbox('id bigint; created_at timestamp', COUNTED);
const TIMED = outbox('id uuid; created_at timestamp', ordered({ created_at: 'time' }));
const DELETED = { writes: { inserted: 9, updated: 0, deleted: 9 } };
const DEBEZIUM = 'id uuid; aggregatetype text; aggregateid text; type text; created_at timestamp';

test.each([
  ['a counter as the id', [SERIAL], {}, 'id'],
  ['a counter beside the id', [outbox('id uuid; n bigint', ordered({ n: 'counter' }))], {}, 'n'],
  [
    'a version within the key',
    [outbox('id uuid; version int', ordered({ version: 'integer' }, ['key', 'version']))],
    {},
    'version',
  ],
  ["the user's order", [TIMED], { snapshotOrder: ['created_at'] }, 'created_at'],
  ["Debezium's layout with rows", [outbox(DEBEZIUM, { ...COUNTED, sample: [{ id: '1' }] })], {}, 'id'],
  [
    'a new, empty table',
    [outbox('id bigint; aggregateType text; aggregateId text; type text', { ...COUNTED, sample: [] })],
    {},
    'id',
  ],
  ['a table that init creates', [], {}, 'seq'],
] as const)('init chooses repair for %s', (_, tables, choice, column) => {
  const chosen = chooseOnGap({ ...CHOICE, ...choice }, tables);
  expect(chosen.action).toBe('repair');
  expect(chosen.explanation.join(' ')).toContain(`in the order of ${column}, not in commit order`);
});

test.each([
  ['no counter or version', [TIMED], {}],
  ['no counter or version', [outbox('id bigint', ordered({ id: 'integer' }))], {}],
  ['no counter or version', [SERIAL, TIMED], {}],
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
  expect(explanation.join(' ')).toContain("add onGap: 'repair'");
});
