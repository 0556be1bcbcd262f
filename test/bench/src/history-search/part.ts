import type { Stage } from '../benchmarks/stage.js';
import { allowLargeTables } from '../databases/large-tables.js';
import type { Figure } from '../report/figure.js';
import { searchFigures } from './search.js';
import { upkeepFigures } from './upkeep.js';

/** What it costs to read the history. It uses only the public API, so that its figures compare one layout with another. */
export async function historySearchPart(stage: Stage): Promise<Figure[]> {
  await allowLargeTables(stage.database);
  const figures: Figure[] = [];
  for (const measure of [searchFigures, upkeepFigures])
    for (const type of ['integer', 'UUID'] as const) figures.push(...(await measure(stage, type)));
  return figures;
}
