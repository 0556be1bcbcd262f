import { SetupError, type TableFacts } from '@strandline/source-kit/setup';
import { CliError } from '../errors.js';
import { printable } from '../output/text.js';
import type { Asker } from './asker.js';
import { shellText } from './env-text.js';
import type { InitOptions } from './options.js';

const MOVES =
  'Postgres logs an update that moves a row to another partition as an insert, which looks like a new event.';
const REMEDY =
  'Stop whatever updates it, such as a polling relay, or partition by a column that never changes, such as the creation time.';

/** Returns the partitioning columns that can mark progress, once the user has said of each that nothing updates it. */
export async function decidePartitions(
  { neverUpdated = [] }: Pick<InitOptions, 'neverUpdated'>,
  tables: readonly TableFacts[],
  asker: Asker | null,
): Promise<string[]> {
  const columns = [...new Set(tables.flatMap(({ progressColumns = [] }) => progressColumns))];
  for (const column of columns.filter((name) => !neverUpdated.includes(name))) {
    const problem = `The outbox is partitioned by ${printable(column)}, which can mark progress. ${MOVES}`;
    if (asker === null)
      throw new CliError(
        'CLI_INIT_MISSING',
        problem,
        `${REMEDY} If nothing updates it, run init again with --never-updated ${printable(shellText(column))}.`,
      );
    if (!(await asker.confirm(`${problem} Does that column keep the value with which a row is inserted?`)))
      throw new SetupError('SETUP_TABLE', problem, REMEDY);
  }
  return columns;
}
