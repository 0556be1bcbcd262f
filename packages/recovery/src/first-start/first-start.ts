import {
  databaseOf,
  OwnershipLostError,
  resetRemedy,
  type Logger,
  type LogReaderRequest,
  type StrandlineError,
} from '@strandline/core';
import {
  checkpointsOf,
  enforce,
  firstStartReaders,
  judge,
  loadProgress,
  requireProgress,
  type PipelineConfig,
  type SavedProgress,
} from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import { Ledger } from '../ledger/ledger.js';
import { SET_UP } from '../ledger/records.js';
import { beganEmpty } from '../repair/baseline.js';
import { planFirstStart } from '../start-from/first-start.js';
import { addToProblem } from '../support/add-to-problem.js';
import { planRowsSinceSetup } from './rows-since-setup.js';
import { readSetup, unseenTables, unseenTablesError } from './setup-record.js';

type Opening = Omit<LogReaderRequest, 'from'>;

/** The codes of errors that a missing set-up explains. */
const NOT_SET_UP =
  /_(PRIVILEGE|AUTHENTICATION|PUBLICATION_MISSING|TABLE_MISSING)$|^LETTERS_(SCHEMA|REFUSED)$/;
/** Those with which a running pipeline meets a dropped schema. */
const DROPPED = /_(PRIVILEGE|PUBLICATION_\w+|TABLE_MISSING)$/;

/** For `doctor`: throws what a first start under `defaults` would throw because the pipeline may have run in another database. */
export async function checkFirstStart(config: PipelineConfig, log: Logger): Promise<void> {
  const [lists, database] = [listsOf(config), databaseOf(config.source)];
  if (config.environment === undefined || lists === undefined || database === undefined) return;
  const { owner, offset } = await loadProgress(config);
  if (owner !== null || offset !== null) return;
  // A database that was never set up has no tables, and a check must not create them.
  const note = await Ledger.read(lists, config.name).then(
    (ledger) => ledger.get(SET_UP),
    () => null,
  );
  await check('first start', config, log, note !== null && unseenTables(note, database).length === 0);
}

async function check(
  intent: 'first claim' | 'first start',
  config: PipelineConfig,
  log: Logger,
  isConfirmedNew = false,
): Promise<void> {
  const lists = listsOf(config);
  const readers = firstStartReaders(
    config,
    async (pipeline) => lists !== undefined && beganEmpty(lists, pipeline),
  );
  enforce(await judge(intent, { ...readers, isConfirmedNew: () => isConfirmedNew }), log);
}

/** What precedes the opening of a pipeline that has never run. Unless this saves a first offset, the source makes it. */
export class FirstStart {
  readonly #config: PipelineConfig;
  readonly #opening: Opening;
  #hasRun = false;
  #isFirst = false;
  /** The first offset has a plan, which a first start by the source would skip. */
  #isPlanned = false;

  constructor(config: PipelineConfig, opening: Opening) {
    this.#config = config;
    this.#opening = opening;
  }

  async prepare(): Promise<void> {
    const [config, opening] = [this.#config, this.#opening];
    this.#isPlanned = false;
    if (config.environment !== undefined && !this.#hasRun) await this.#withDefaults();
    if (config.startFrom !== undefined) await planFirstStart(config, config.startFrom, opening);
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

  /** @param progress what the source has loaded */
  claiming({ offset, owner }: SavedProgress): void {
    this.#isFirst ||= offset === null && owner === null;
  }

  /** Whether the claim has begun a new reader of an outbox, and not one that knowingly continues another. True only once. */
  claimed(): boolean {
    const isFirst = this.#isFirst;
    [this.#hasRun, this.#isFirst] = [true, false];
    return isFirst && databaseOf(this.#config.source) !== undefined && this.#config.startFrom === undefined;
  }

  /** Adds the likely cause to the error that stops the pipeline. */
  explain(error: StrandlineError): void {
    if (this.#config.environment === undefined) return;
    if (!this.#hasRun && NOT_SET_UP.test(error.code))
      addToProblem(error, 'If this database is not set up for the config yet, `strandline setup` does that.');
    else if (DROPPED.test(error.code) && !error.message.includes(resetRemedy(this.#config.name)))
      addToProblem(
        error,
        `If a restore or a migration has removed the grants, \`strandline setup\` brings them back. ${resetRemedy(this.#config.name)}`,
      );
  }

  async #withDefaults(): Promise<void> {
    const config = this.#config;
    const { name, source, offsets, startFrom } = config;
    // This asks the source for the offset's name, and its error says more about a wrong URL than the store's.
    await offsets.load(name);
    const loadOwner = async (): Promise<SavedProgress['owner']> =>
      (await checkpointsOf(config)?.load(name)) ?? null;
    const owner = await loadOwner();
    // No event is delivered before the first checkpoint.
    this.#hasRun = (owner?.checkpoint ?? null) !== null;
    const [lists, database] = [listsOf(config), databaseOf(source)];
    if (this.#hasRun || lists === undefined || database === undefined) return;
    // The state that a check finds may be that of another process, which has just made the first start.
    const unlessBegun = async (error: unknown): Promise<void> => {
      if ((await loadOwner()) === null) throw error;
    };
    const { log } = this.#opening;
    if (owner === null) await check('first claim', config, log).catch(unlessBegun);
    const hasOffset = (await requireProgress(config)).offset !== null;
    const note = await readSetup(lists, name);
    const unseen = note === null ? [] : unseenTables(note, database);
    if (owner === null && !hasOffset) {
      this.#isFirst = true;
      await check('first start', config, log, note !== null && unseen.length === 0).catch(unlessBegun);
    }
    this.#isPlanned =
      note?.wasEmpty === true && database.settings().start === null && startFrom === undefined;
    if (!this.#isPlanned || hasOffset) return;
    if (unseen.length > 0) throw unseenTablesError(unseen, database);
    await planRowsSinceSetup(config, this.#opening);
  }
}
