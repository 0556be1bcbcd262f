import type { Choice, TableFacts } from '@strandline/source-kit/setup';

/** @param names the mapped columns */
export function specialReads(tables: readonly TableFacts[], names: readonly string[]): Choice['reads'] {
  const columns = tables.flatMap((table) => table.columns.filter(({ name }) => names.includes(name)));
  const largeObjects = columns.some(({ type }) => type === 'oid');
  const generatedColumns = columns.some(({ isGenerated }) => isGenerated === true);
  return largeObjects || generatedColumns ? { largeObjects, generatedColumns } : undefined;
}
