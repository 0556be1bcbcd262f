import { knownOrder, type KnownOrder, type OrderCandidate } from '@strandline/source-kit';
import type { MappedTable, TableFacts } from './table.js';

export function orderOf({ table, outbox }: MappedTable): KnownOrder {
  return knownOrder(outbox, { columns: candidatesOf(table), uniqueKeys: table.uniqueKeys });
}

export function candidatesOf({ columns, counter }: TableFacts): OrderCandidate[] {
  return columns.map(({ name, type }) => {
    if (name === counter) return { name, kind: 'counter' };
    if (/^(tiny|small|medium|big)?int\b/.test(type)) return { name, kind: 'integer' };
    return { name, kind: /^(timestamp|datetime)/.test(type) ? 'time' : 'other' };
  });
}
