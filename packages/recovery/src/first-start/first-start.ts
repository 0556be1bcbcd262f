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
import { requireSetup } from './plain-name.js';
import { planRowsSinceSetup } from './rows-since-setup.js';
import { adviseSetup } from './setup-advice.js';

type Opening = Omit<LogReaderRequest, 'from'>;

/**
 * The steps that precede the opening of the source for a pipeline that has never run.
 *
 * By default the source chooses the first offset itself. A pipeline with a starting line or with `startFrom` must
 * deliver other events before the log, so `prepare` stores those as a plan and saves a first offset that points to it.
 *
 * The runner calls `prepare`, and then `loaded`, `claiming` and `claimed` as the source opens.
 */
export class FirstStart {
  readonly #config: PipelineConfig;
  readonly #opening: Opening;
  #hasRun = false;
  #isFirst = false;
  /**
   * The first offset comes from the starting line. If the source chose one instead, the rows since the set-up would be
   * skipped.
   */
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

  /** Takes the progress that the source has loaded, just before the offset is claimed. */
  claiming({ offset, owner, behind }: SavedProgress): void {
    this.#isFirst ||= offset === null && owner === null && behind === null;
  }

  /**
   * Whether the claim was the first start of a new reader of an outbox. A pipeline with `startFrom` does not count,
   * because it continues another pipeline on purpose. Returns true only once.
   */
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
    // The result is unused. Loading asks the source for the offset's name, and if the URL is wrong, the source's error
    // says more than the SQL store's would.
    await offsets.load(name);
    await requireSetup(config);
    const loadOwner = async (): Promise<SavedProgress['owner']> =>
      (await checkpointsOf(config)?.load(name)) ?? null;
    const owner = await loadOwner();
    // No event is delivered before the first checkpoint.
    this.#hasRun = (owner?.checkpoint ?? null) !== null;
    const [lists, database] = [listsOf(config), databaseOf(source)];
    if (this.#hasRun || lists === undefined || database === undefined) return;
    // A check can fail on the state of another process that has just made the first start. The error is ignored if an
    // owner has appeared meanwhile.
    const unlessBegun = async (error: unknown): Promise<void> => {
      if (owner !== null || (await loadOwner()) === null) throw error;
    };
    const opening = this.#opening;
    if (owner === null) await checkFirstClaim(config, opening).catch(unlessBegun);
    const hasOffset = (await requireProgress(config)).offset !== null;
    if ((await config.environment?.hasPlainName()) === true) return;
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
