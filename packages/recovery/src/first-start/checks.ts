import {
  databaseOf,
  invariant,
  type IdListStore,
  type Logger,
  type LogReaderRequest,
  type OutboxReader,
} from '@strandline/core';
import {
  enforce,
  firstStartReaders,
  judge,
  loadProgress,
  type Intent,
  type PipelineConfig,
  type Readers,
  type SavedProgress,
} from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import type { Ledger } from '../ledger/ledger.js';
import { SET_UP, type StartingLine } from '../ledger/records.js';
import { beganEmpty, idsOf } from '../repair/baseline.js';
import { requireSetup } from './plain-name.js';
import { checkRowsSinceSetup } from './rows-since-setup.js';
import { lineIn, readIfPresent, unseenTables, type Database } from '../ledger/starting-line.js';
import { changeSince, rowDatedBefore } from './table-changes.js';

/*
 * The checks that decide whether a pipeline may make its first start. This file reads the facts, and
 * the identity rules in `delivery` judge them. A start, `doctor` and `setup` all use it, so that they agree.
 */

type Opening = Omit<LogReaderRequest, 'from'>;

/**
 * For `doctor` and `setup`: throws the error that a first start would throw, and changes nothing.
 *
 * @param options `withRows` also reads the whole outbox, to check the order of the rows since the set-up
 * @returns whether the pipeline has never run
 */
export async function checkFirstStart(
  config: PipelineConfig,
  log: Logger,
  {
    signal = new AbortController().signal,
    withRows = false,
  }: { signal?: AbortSignal; withRows?: boolean } = {},
): Promise<boolean> {
  const opening = { pipeline: config.name, signal, log };
  const [lists, database] = [listsOf(config), databaseOf(config.source)];
  if (config.environment === undefined || lists === undefined || database === undefined) return false;
  await requireSetup(config);
  const progress = await loadProgress(config);
  if ((progress.owner?.checkpoint ?? null) !== null) return false;
  if (progress.owner === null) await checkFirstClaim(config, opening);
  if (progress.offset !== null || (await config.environment.hasPlainName())) return false;
  const ledger = await readIfPresent(lists, config.name);
  await checkBeginning(config, opening, { owner: progress.owner, ledger, lists, database });
  const line = lineToFollow(config, ledger, database);
  if (withRows && line !== null && line.offset === undefined)
    await checkRowsSinceSetup(config, line, opening);
  return progress.owner === null;
}

/** The starting line of the first start. Null if the set-up has drawn none, or if the config itself says where to start. */
export function lineToFollow(
  { startFrom }: PipelineConfig,
  ledger: Ledger,
  database: Database,
): StartingLine | null {
  return database.settings().start === null && startFrom === undefined ? lineIn(ledger) : null;
}

export async function checkFirstClaim(config: PipelineConfig, { log }: Opening): Promise<void> {
  enforce(
    await judge(
      'first claim',
      firstStartReaders(config, () => Promise.resolve(false)),
    ),
    log,
  );
}

interface Stores {
  readonly ledger: Ledger;
  readonly lists: IdListStore;
  readonly database: Database;
}

/**
 * Checks the database and the starting line for a start that has found no offset. Throws a refusal, and logs any
 * warnings.
 */
export async function checkBeginning(
  config: PipelineConfig,
  opening: Opening,
  { owner, ...stores }: Stores & Pick<SavedProgress, 'owner'>,
): Promise<void> {
  const readers = readersOf(config, opening, stores);
  // The warnings say how the pipeline starts, so a start that stops logs none.
  const ofDatabase = owner === null ? await warningsOf('first start', readers, opening) : [];
  const ofLine =
    readers.startingLine === undefined ? [] : await warningsOf('starting line', readers, opening);
  enforce([...ofDatabase, ...ofLine], opening.log);
}

/** Checks the starting line again, and throws any refusal. It logs no warnings, because `checkBeginning` has done so. */
export async function checkLineAgain(
  config: PipelineConfig,
  opening: Opening,
  stores: Stores,
): Promise<void> {
  await warningsOf('starting line', readersOf(config, opening, stores), opening);
}

/** Returns the warnings without logging them, and throws if there is a refusal. */
async function warningsOf(intent: Intent, readers: Readers, { log }: Opening): ReturnType<typeof judge> {
  const objections = await judge(intent, readers);
  enforce(
    objections.filter(({ refuses }) => refuses),
    log,
  );
  return objections;
}

function readersOf(config: PipelineConfig, opening: Opening, { ledger, lists, database }: Stores): Readers {
  const [note, line] = [ledger.get(SET_UP), lineToFollow(config, ledger, database)];
  return {
    ...firstStartReaders(config, (pipeline) => beganEmpty(lists, pipeline)),
    isConfirmedNew: () => note !== null && unseenTables(note, database).length === 0,
    ...(line && lineReaders(config, opening, line, { database, lists })),
  };
}

function lineReaders(
  { name, source }: PipelineConfig,
  opening: Opening,
  line: StartingLine,
  { database, lists }: Omit<Stores, 'ledger'>,
): Readers {
  const open = async (): Promise<OutboxReader> => {
    const outbox = await source.outbox(opening);
    invariant(outbox !== null, 'a source with a starting line has no outbox');
    return outbox;
  };
  // Once a first start has planned its offset, later changes to the tables no longer matter to the line.
  const found = line.offset === undefined ? line.found : undefined;
  return {
    startingLine: () => ({
      wasEmpty: line.existing === undefined,
      isNew: line.found?.isNew === true,
      unseen: unseenTables(line, database),
    }),
    async tableChange() {
      if (found === undefined) return null;
      const outbox = await open();
      try {
        return await changeSince(line, outbox, source, (list) => idsOf(lists, name, list));
      } finally {
        await outbox.close();
      }
    },
    rowBeforeSetup: () => (found === undefined ? null : rowDatedBefore(found.at, open)),
  };
}
