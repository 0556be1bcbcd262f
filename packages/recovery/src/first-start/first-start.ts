import {
  databaseOf,
  OwnershipLostError,
  type LogReaderRequest,
  type StrandlineError,
} from '@strandline/core';
import {
  checkpointsOf,
  requireProgress,
  type PipelineConfig,
  type SavedProgress,
} from '@strandline/delivery';
import { listsOf } from '../history/notes.js';
import { Ledger } from '../ledger/ledger.js';
import { planFirstStart } from '../start-from/first-start.js';
import { checkBeginning, checkFirstClaim, checkLineAgain, lineToFollow } from './checks.js';
import { planRowsSinceSetup } from './rows-since-setup.js';
import { adviseSetup } from './setup-advice.js';

type Opening = Omit<LogReaderRequest, 'from'>;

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

  /** Adds the likely remedy to the error that stops the pipeline. */
  explain(error: StrandlineError): void {
    if (this.#config.environment !== undefined) adviseSetup(error, this.#config, this.#hasRun);
  }

  async #withDefaults(): Promise<void> {
    const config = this.#config;
    const { name, source, offsets } = config;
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
      if (owner !== null || (await loadOwner()) === null) throw error;
    };
    const opening = this.#opening;
    if (owner === null) await checkFirstClaim(config, opening).catch(unlessBegun);
    const hasOffset = (await requireProgress(config)).offset !== null;
    await lists.prepare();
    const ledger = await Ledger.read(lists, name);
    this.#isPlanned = lineToFollow(config, ledger, database) !== null;
    if (hasOffset) return;
    this.#isFirst ||= owner === null;
    await checkBeginning(config, opening, { owner, ledger, lists, database }).catch(unlessBegun);
    await config.environment?.settleName();
    if (this.#isPlanned)
      await planRowsSinceSetup(config, opening, () =>
        checkLineAgain(config, opening, { ledger, lists, database }),
      );
  }
}
