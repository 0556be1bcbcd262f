import {
  COPY,
  databaseOf,
  OwnershipLostError,
  question,
  resetting,
  type IdListStore,
  type LogReaderRequest,
  type StrandlineError,
} from '@strandline/core';
import {
  checkpointsOf,
  PipelineError,
  requireProgress,
  type PipelineConfig,
  type SavedProgress,
} from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import type { StartingLine } from '../ledger/records.js';
import { lineIn, readIfPresent } from '../ledger/starting-line.js';
import { planFirstStart } from '../start-from/first-start.js';
import { startsInTable } from '../start-from/table-start.js';
import { checkLine } from './check-line.js';
import { refuseLostStore } from './lost-store.js';
import { checkRowsSinceSetup, planRowsSinceSetup } from './rows-since-setup.js';
import { adviseSetup } from './setup-advice.js';

/*
 * A first start, in the order of its steps:
 *
 * 1. The runner enters the environment. That asks if the pipeline may not be new, and otherwise gives it its id.
 * 2. `beginningOf` finds that neither store has any progress, and reads the starting line. With `startFrom` there is one only
 *    if the other pipeline has never run.
 * 3. `checkLine` asks if the line no longer describes the outbox.
 * 4. With a line or `startFrom`, the events that precede the log are stored as a plan, and a first offset points to that. Otherwise the
 *    source chooses the first offset.
 * 5. The source opens, and the first session removes the line.
 *
 * `doctor` and `setup` take the same steps without their writes, in `checkFirstStart`.
 */

type Opening = Omit<LogReaderRequest, 'from'>;

/** The runner calls `prepare` before each attempt to open the source, and `loaded` while that opens. */
export class FirstStart {
  readonly #config: PipelineConfig;
  readonly #opening: Opening;
  #hasRun = false;
  /** The first offset comes from the starting line. If the source chose one instead, the rows since the set-up would be skipped. */
  #isPlanned = false;

  constructor(config: PipelineConfig, opening: Opening) {
    this.#config = config;
    this.#opening = opening;
  }

  async prepare(): Promise<void> {
    const [config, opening] = [this.#config, this.#opening];
    this.#isPlanned = false;
    if (config.environment !== undefined && !this.#hasRun) {
      const beginning = await beginningOf(config);
      this.#hasRun = beginning === 'has run';
      if (beginning !== 'has run') await this.#follow(beginning);
    }
    if (config.startFrom !== undefined) await planFirstStart(config, config.startFrom, opening);
  }

  async #follow({ line, lists, hasOffset }: Beginning): Promise<void> {
    const [config, opening] = [this.#config, this.#opening];
    this.#isPlanned = line !== null;
    if (line === null || lists === undefined || hasOffset) return;
    const check = (): Promise<void> => checkLine(config, opening, line, lists);
    await check().catch(async (error: unknown) => {
      // Another process may have just made the first start, and removed the line.
      if (((await checkpointsOf(config)?.load(config.name)) ?? null) === null) throw error;
    });
    await planRowsSinceSetup(config, opening, check);
  }

  /** Makes the runner start over if the offset store has lost a planned offset since `prepare`. */
  loaded({ offset, behind }: SavedProgress): void {
    const config = this.#config;
    if (offset !== null) return;
    const isCopied =
      behind === null &&
      (config.startFrom && listsOf(config)) !== undefined &&
      config.source.recovery !== undefined;
    if (this.#isPlanned || isCopied)
      throw new OwnershipLostError('The offset store lost the offset while this process was starting.');
  }

  claimed(): void {
    this.#hasRun = true;
  }

  /** Adds the likely remedy to the error that stops the pipeline. */
  explain(error: StrandlineError): void {
    if (this.#config.environment !== undefined) adviseSetup(error, this.#config, this.#hasRun);
  }
}

/**
 * For `doctor` and `setup`: throws the error that a first start would throw after step 1, and changes nothing.
 *
 * @param withRows also reads the whole outbox, to check the order of the rows since the set-up
 * @returns whether the pipeline has never run
 */
export async function checkFirstStart(
  config: PipelineConfig,
  opening: Opening,
  withRows = false,
): Promise<boolean> {
  const beginning = config.environment === undefined ? 'has run' : await beginningOf(config);
  if (beginning === 'has run' || beginning.hasOffset || beginning.lists === undefined) return false;
  const { line, lists, isNew } = beginning;
  if (line !== null) await checkLine(config, opening, line, lists);
  if (withRows && line !== null && line.offset === undefined)
    await checkRowsSinceSetup(config, line, opening);
  return isNew;
}

/** For `doctor`: whether the first start delivers the rows that a starting line does not list. */
export async function followsLine(config: PipelineConfig): Promise<boolean> {
  const beginning = config.environment === undefined ? 'has run' : await beginningOf(config);
  return beginning !== 'has run' && beginning.line !== null;
}

interface Beginning {
  readonly lists: IdListStore | undefined;
  /** Null if no set-up has drawn one, or if the config itself says where to start. */
  readonly line: StartingLine | null;
  /** An operator has set one, or an earlier attempt has planned it. */
  readonly hasOffset: boolean;
  /** No process has claimed the SQL store. */
  readonly isNew: boolean;
}

/** No event is delivered before the first checkpoint. */
async function beginningOf(config: PipelineConfig): Promise<Beginning | 'has run'> {
  const { name, source, startFrom, environment } = config;
  if ((await checkpointsOf(config)?.load(name))?.checkpoint) return 'has run';
  const [{ offset, owner }, lists] = [await requireProgress(config), listsOf(config)];
  await refuseLostStore(config);
  const found = { lists, line: null, hasOffset: offset !== null, isNew: false };
  if (lists === undefined || (await environment?.hasPlainName()) === true) return found;
  if (offset === null && owner === null) await refuseOrphanedHistory(config);
  const [settings, ledger] = [databaseOf(source)?.settings(), await readIfPresent(lists, name)];
  const beginning = { ...found, isNew: owner === null };
  if (startFrom === undefined)
    return { ...beginning, line: settings?.start === null ? lineIn(ledger) : null };
  const tables = settings?.tables ?? [];
  const isInTable = offset === null && tables.length > 0 && (await startsInTable(config, ledger));
  return { ...beginning, line: isInTable ? { tables, offset: lineIn(ledger)?.offset } : null };
}

async function refuseOrphanedHistory(config: PipelineConfig): Promise<void> {
  const { name, history } = config;
  if (((await history?.store.state(name))?.spans.length ?? 0) === 0) return;
  // The history may be that of a process which has just made the first start.
  if (((await checkpointsOf(config)?.load(name)) ?? null) !== null) return;
  throw new PipelineError(
    'PIPELINE_STORE_BEHIND',
    `The SQL store has a history of the pipeline ${name}, but no record of its progress.`,
    question(
      'Was the SQL store restored in part, or is this a copy?',
      ['it was restored in part', 'restore all its tables from one backup.'],
      [COPY, resetting(name)],
    ),
  );
}
