import {
  advise,
  AS_ADMINISTRATOR,
  givingUp,
  MOVED_HERE,
  question,
  strandline,
  type Remedy,
  type RemedyLike,
} from '@strandline/core';
import type { Facts, Intent, Objection, TableChange } from '../facts.js';
import { RETIRE } from './pruning.js';

/*
 * A first start delivers every row that the set-up has not listed. These rules ask whether that list still describes the outbox. If new
 * rows have taken listed ids, they would be skipped. If old rows have arrived since, as when a move copies the schema first and the data
 * after the set-up, years of events would be delivered again.
 */

/** The set-up has promised that the first start skips no row, so a changed config must not make it do so unannounced. */
export function otherTables(_intent: Intent, { startingLine, config }: Facts): Objection | null {
  if (startingLine.unseen.length === 0) return null;
  return {
    refuses: true,
    code: 'PIPELINE_CONFIG',
    problem: `The config names ${startingLine.unseen.join(', ')}, but the set-up was made for other tables. A first start would skip the rows that were written since.`,
    ...question('Which rows of the outbox are to be delivered?', ...allOrNone(config)),
  };
}

/** An empty list holds for any table, because it skips nothing. */
export function changedTable(_intent: Intent, facts: Facts): Objection | null {
  const change = facts.startingLine.wasEmpty ? null : facts.tableChange;
  if (change === null) return null;
  const { config } = facts;
  const keep: Answer = [
    'it has the same rows under the same ids',
    newEnvironment(config, 'It keeps the starting line.'),
  ];
  return {
    refuses: true,
    problem: `${changeText(change)} The first start of ${config.pipeline} cannot tell which rows are new.`,
    ...question(
      'Which rows of the outbox are to be delivered?',
      ...(change.kind === 'replaced' ? [keep] : []),
      ...allOrNone(config),
    ),
  };
}

/**
 * A date never decides that a row is skipped, because applications write dates themselves. Alone it stops nothing either: seed rows
 * often have old ones. An outbox that had rows needs no such rule, because `formerDatabase` and `changedTable` stop it at any date.
 */
export function copiedRows(_intent: Intent, facts: Facts): Objection | null {
  const { wasEmpty, isNew } = facts.startingLine;
  if (!wasEmpty) return null;
  // A pipeline that began empty here proves nothing: it may have been added during the same move.
  const former = isNew
    ? undefined
    : facts.formerDatabases.find(({ neighbours }) => !neighbours.some(({ runsInBoth }) => runsInBoth));
  const change = former === undefined ? facts.tableChange : null;
  if ((former === undefined && change === null) || facts.rowBeforeSetup === null) return null;
  const { config } = facts;
  const sign =
    change === null
      ? `This database may have replaced the one whose offset is ${former?.offsetName ?? ''} in ${config.offsetStore}.`
      : changeText(change);
  return {
    refuses: true,
    problem: `The outbox was empty at the set-up of ${config.pipeline}, but row ${facts.rowBeforeSetup} is dated before that. ${sign} If the rows came with a move or a restore, a first start delivers them all again.`,
    ...question(
      'Where do these rows come from?',
      [
        MOVED_HERE,
        former?.storeAlong ?? advise`bring the SQL store along, and run ${strandline('verify', '--repair')}.`,
      ],
      ['they are new events', newEnvironment(config, 'They are then delivered.')],
      [NONE, skipAll(config)],
    ),
  };
}

/** A first start reads the rows since the set-up from the table. The texts continue the pipeline's name. */
export function awaitedReader(_intent: Intent, { isAwaited, reader }: Facts): Objection | null {
  if (!isAwaited || (reader?.hasOffset === true && reader.relation !== 'other')) return null;
  return {
    refuses: true,
    problem: 'it is set up, and its first start needs the rows since then',
    ...advise`Start it. ${RETIRE}`,
  };
}

function changeText(change: TableChange): string {
  if (change.kind === 'reused id') return `Another row has taken the id ${change.id} since the set-up.`;
  return change.kind === 'replaced'
    ? `The table ${change.table} was replaced, truncated or rebuilt after the set-up.`
    : `The config gives the rows of ${change.table} other ids than at the set-up.`;
}

type Config = Facts['config'];

type Answer = readonly [string, RemedyLike];

const NONE = 'none of them is to be delivered, as in a copy';

function allOrNone(config: Config): Answer[] {
  return [
    ['all are to be delivered', `give the source ${snapshotOption(config)} for this start.`],
    [NONE, skipAll(config)],
  ];
}

function snapshotOption({ database }: Config): string {
  return `${database === 'postgres' ? 'start' : 'firstStart'}: 'snapshot'`;
}

function newEnvironment({ pipeline }: Config, effect: string): Remedy {
  return advise`run ${strandline('setup', '--new-environment', '--pipeline', pipeline)}, ${AS_ADMINISTRATOR}. ${effect}`;
}

function skipAll({ pipeline }: Config): Remedy {
  return givingUp(
    advise`run ${strandline('setup', '--reset', '--pipeline', pipeline)}, ${AS_ADMINISTRATOR}.`,
    'every row that is in the outbox now',
  );
}
