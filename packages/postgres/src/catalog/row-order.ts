import { knownOrder, type KnownOrder, type OrderCandidate } from '@strandline/source-kit';
import type { ColumnFacts, MappedTable } from './table.js';

export function orderOf({ table, outbox }: MappedTable): KnownOrder {
  return knownOrder(outbox, {
    columns: table.columns.map(candidateOf),
    uniqueKeys: table.uniqueColumns ?? [],
  });
}

export function candidateOf({ name, typeName, isSerial, isCounter }: ColumnFacts): OrderCandidate {
  if (/^(smallint|integer|bigint)$/.test(typeName))
    return { name, kind: isSerial === true && isCounter === true ? 'counter' : 'integer' };
  return { name, kind: typeName.startsWith('timestamp') ? 'time' : 'other' };
}
