import {
  advise,
  AS_ADMINISTRATOR,
  databaseOf,
  givingUp,
  invariant,
  MOVED_HERE,
  question,
  strandline,
  type IdListStore,
  type LogReaderRequest,
  type OutboxReader,
} from '@strandline/core';
import { PipelineError, type PipelineConfig } from '@strandline/delivery';
import type { StartingLine } from '../ledger/records.js';
import { unseenTables } from '../ledger/starting-line.js';
import { idsOf } from '../repair/baseline.js';
import { changeSince, rowDatedBefore, type TableChange } from './table-changes.js';

const WHICH_ROWS = 'Which rows of the outbox are to be delivered?';

/**
 * A first start delivers every row that the set-up has not listed, so this throws unless that list still describes the outbox. If new
 * rows have taken listed ids, they would be skipped. If old rows have arrived since, as when a move copies the schema first and the data
 * after the set-up, years of events would be delivered again.
 */
export async function checkLine(
  { name, source, offsets, environment }: PipelineConfig,
  opening: Omit<LogReaderRequest, 'from'>,
  line: StartingLine,
  lists: IdListStore,
): Promise<void> {
  const all = [
    'all are to be delivered',
    advise`run ${strandline('setup', '--start', 'snapshot', '--pipeline', name)}, ${AS_ADMINISTRATOR}.`,
  ] as const;
  const none = [
    'none of them is to be delivered, as in a copy',
    givingUp(
      advise`run ${strandline('setup', '--reset', '--pipeline', name)}, ${AS_ADMINISTRATOR}.`,
      'every row that is in the outbox now',
    ),
  ] as const;
  const accept = advise`run ${strandline('setup', '--new-environment', '--pipeline', name)}, ${AS_ADMINISTRATOR}.`;

  const database = databaseOf(source);
  const unseen = database === undefined ? [] : unseenTables(line, database);
  if (unseen.length > 0)
    throw new PipelineError(
      'PIPELINE_CONFIG',
      `The config names ${unseen.join(', ')}, but the set-up was made for other tables. A first start would skip the rows that were written since.`,
      question(WHICH_ROWS, all, none),
    );
  // Once a first start has planned its offset, later changes to the tables no longer matter to the line.
  if (line.found === undefined || line.offset !== undefined) return;

  const open = async (): Promise<OutboxReader> => {
    const outbox = await source.outbox(opening);
    invariant(outbox !== null, 'a source with a starting line has no outbox');
    return outbox;
  };
  const findChange = async (): Promise<TableChange | null> => {
    const outbox = await open();
    try {
      return await changeSince(line, outbox, source, (list) => idsOf(lists, name, list));
    } finally {
      await outbox.close();
    }
  };
  if (line.existing !== undefined) {
    const change = await findChange();
    if (change === null) return;
    const same = [
      'it has the same rows under the same ids',
      advise`${accept} It keeps the starting line.`,
    ] as const;
    throw new PipelineError(
      'PIPELINE_IDENTITY',
      `${changeText(change)} The first start of ${name} cannot tell which rows are new.`,
      question(WHICH_ROWS, ...(change.kind === 'replaced' ? [same] : []), all, none),
    );
  }

  // An empty list holds for any table, because it skips nothing. A date never decides that a row is skipped, because applications write
  // dates themselves. Alone it stops nothing either: seed rows often have old ones.
  const former = line.found.isNew ? null : ((await environment?.namesake()) ?? null);
  const change = former === null ? await findChange() : null;
  const old = (former ?? change) === null ? null : await rowDatedBefore(line.found.at, open);
  if (old === null) return;
  const sign =
    change === null
      ? `This database may have replaced the one whose offset is ${former?.name ?? ''} in ${offsets.name}.`
      : changeText(change);
  throw new PipelineError(
    'PIPELINE_IDENTITY',
    `The outbox was empty at the set-up of ${name}, but row ${old} is dated before that. ${sign} If the rows came with a move or a restore, a first start delivers them all again.`,
    question(
      'Where do these rows come from?',
      [
        MOVED_HERE,
        former?.storeAlong ?? advise`bring the SQL store along, and run ${strandline('verify', '--repair')}.`,
      ],
      ['they are new events', advise`${accept} They are then delivered.`],
      none,
    ),
  );
}

function changeText(change: TableChange): string {
  if (change.kind === 'reused id') return `Another row has taken the id ${change.id} since the set-up.`;
  return change.kind === 'replaced'
    ? `The table ${change.table} was replaced, truncated or rebuilt after the set-up.`
    : `The config gives the rows of ${change.table} other ids than at the set-up.`;
}
