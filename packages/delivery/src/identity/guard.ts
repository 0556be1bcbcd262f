import type { Offset } from '@strandline/core';
import { within } from '@strandline/core/timing';
import type { FormerProgress } from '../checkpoint/moved-progress.js';
import type { ProgressConfig } from '../checkpoint/progress.js';
import type { Intent, Objection } from './facts.js';
import { enforce, judge, type Readers } from './judge.js';
import { offsetReaders } from './read-offset.js';
import { OwnerFacts } from './read-owners.js';
import { storeReaders, type ReadContext } from './read-stores.js';

/** Milliseconds. */
const PATIENCE = 1_000;

/** Reads the facts for a start or a command, and enforces the decision. It writes only the record of a lasting refusal. */
export class IdentityGuard {
  readonly #config: ProgressConfig;
  readonly #context: ReadContext;
  readonly #readers: Readers;
  readonly #owners: OwnerFacts;
  #warned = '';

  constructor(config: ProgressConfig, context: ReadContext) {
    this.#config = config;
    this.#context = context;
    this.#readers = { ...storeReaders(config, context), ...offsetReaders(config, context) };
    this.#owners = new OwnerFacts(config, context);
  }

  /**
   * Throws `PIPELINE_IDENTITY`, or warns.
   *
   * @param known facts that the caller has just read
   */
  async check(intent: Intent, known?: Readers): Promise<void> {
    const readers = { ...this.#owners.readers({ isDiagnosis: false }), ...known };
    const checked = this.objections(intent, readers).then(async (objections) => {
      if (objections.some(({ refuses, isLasting }) => refuses && isLasting))
        await this.#owners.recordRefusal(intent === 'carry over' ? 'former offset' : 'offset');
      enforce(
        objections.filter((one) => this.#isNew(one)),
        this.#context.log,
        ' Nothing was changed.',
      );
    });
    // `status` must not wait long for a store that is down, when the answer can only be a warning.
    const mayRefuse = intent !== 'read' || this.#config.source.urlDatabase?.foreignTable !== null;
    await (mayRefuse ? checked : within(PATIENCE, checked));
  }

  /** Checks the offset that is about to be claimed, and the former one if the claim is about to copy that. */
  async approveClaim(saved: Offset | null, former?: FormerProgress): Promise<void> {
    await this.check('claim', this.#owners.readers({ isDiagnosis: false, saved }));
    if (former !== undefined) await this.approveCarryOver(former);
  }

  approveCarryOver(former: FormerProgress): Promise<void> {
    return this.check('carry over', this.#owners.formerReaders(former));
  }

  /** Writes nothing. */
  objections(intent: Intent, known?: Readers): Promise<readonly Objection[]> {
    return judge(intent, { ...this.#readers, ...this.#owners.readers({ isDiagnosis: true }), ...known });
  }

  /** A warning with a remedy describes a lasting state, and is logged once. */
  #isNew({ refuses, problem, remedy }: Objection): boolean {
    if (refuses || remedy === '') return true;
    const isNew = problem !== this.#warned;
    this.#warned = problem;
    return isNew;
  }
}
