import {
  resetRemedy,
  StrandlineError,
  type Logger,
  type OffsetSeed,
  type OperationCheckpoints,
  type UrlDatabase,
  type UrlDatabaseFacts,
} from '@strandline/core';
import { unlessAborted, within } from '@strandline/core/timing';
import { PipelineError } from '../support/errors.js';
import { recordsOf } from '../support/progress.js';
import { checkpointsOf, type ProgressConfig } from './progress.js';
import {
  judgeForeignTable,
  judgeOwnTable,
  recordedDatabase,
  separate,
  type Objection,
  type Stored,
} from './url-database.js';

/**
 * What the caller is about to do. `read`, and `stop` for a pause or hold, also work while the source is down. A `repair` is a change
 * that may follow the outbox into a database of another name.
 */
export type Intent = 'read' | 'stop' | 'change' | 'repair';

/** Milliseconds. */
const PATIENCE = 1_000;

const MOVED =
  'Only if the outbox was moved and no application uses the old one, rename the old table if it still exists, and run `strandline verify --repair`.';

/** Keeps a process of one environment away from another's pipeline, by the rule in `url-database.ts`. It writes nothing. */
export class EnvironmentGuard {
  readonly #config: ProgressConfig;
  readonly #signal: AbortSignal;
  readonly #log: Logger;
  #warned = '';

  constructor(config: ProgressConfig, signal: AbortSignal, log: Logger) {
    this.#config = config;
    this.#signal = signal;
    this.#log = log;
  }

  /**
   * Throws `PIPELINE_IDENTITY`, or warns once.
   *
   * @param stored if the caller has just read both stores
   */
  async check(intent: Intent, stored?: Stored): Promise<void> {
    const checked = this.#enforce(intent, stored);
    // `status` must not wait long for a store that is down, when the answer can only be a warning.
    const mayRefuse = intent !== 'read' || this.#config.source.urlDatabase?.foreignTable !== null;
    await (mayRefuse ? checked : within(PATIENCE, checked));
  }

  async #enforce(intent: Intent, stored: Stored | undefined): Promise<void> {
    const objection = await this.objection(intent, stored);
    if (objection === null) return;
    const { refuses, problem, remedy } = objection;
    if (refuses) throw new PipelineError('PIPELINE_IDENTITY', `${problem} Nothing was changed.`, remedy);
    if (problem !== this.#warned) this.#log.warn({ remedy }, problem);
    this.#warned = problem;
  }

  async objection(intent: Intent, known?: Stored): Promise<Objection | null> {
    const { urlDatabase: database } = this.#config.source;
    // A URL without a database does not seem to choose an environment.
    if (database === undefined || database.name === '') return null;
    if (database.foreignTable === null && intent === 'read' && !(await this.#seemsShared())) return null;
    const stored = known ?? (await unlessAborted(this.#load(), this.#signal));
    const shared = await this.#sharedStore(database, stored, intent);
    if (shared?.refuses === true) return shared;
    return (await this.#sharedTable(database, stored, intent)) ?? shared;
  }

  /** A first look, which needs only the SQL store. */
  async #seemsShared(): Promise<boolean> {
    const checkpoint = (await this.#loadOwner())?.checkpoint;
    return checkpoint ? (await this.#otherDatabase(checkpoint)) !== null : false;
  }

  async #sharedTable(database: UrlDatabase, stored: Stored, intent: Intent): Promise<Objection | null> {
    const { name: pipeline } = this.#config;
    if (database.foreignTable === null) {
      const last = stored.owner?.checkpoint ?? stored.saved;
      const warning = judgeOwnTable(pipeline, database, stored);
      // The owner of another outbox has taken no event of this one.
      return warning && last && (await this.#otherDatabase(last)) === null ? warning : null;
    }
    const mustKnow =
      intent !== 'read' && intent !== 'stop' && (recordedDatabase(stored) ?? database.name) !== database.name;
    const facts: UrlDatabaseFacts | null = await database
      .inspect({ pipeline, signal: this.#signal })
      .catch((error: unknown) => (mustKnow ? Promise.reject(error as Error) : unknown(error)));
    return judgeForeignTable(pipeline, database, stored, facts ?? { hasOwnTable: null });
  }

  /**
   * Two environments can share a SQL store although they read different outboxes, as when the table of a config was corrected but not
   * its schema. That resembles an outbox that has moved to another database, except that the old one is still there. So while
   * it is, every change is refused unless an operator has assigned the pipeline. Anything else gets a warning.
   */
  async #sharedStore(database: UrlDatabase, stored: Stored, intent: Intent): Promise<Objection | null> {
    const { name: pipeline, offsets } = this.#config;
    const { saved, owner } = stored;
    if (!owner?.checkpoint) return null;
    const inStore = await this.#otherDatabase(owner.checkpoint);
    const inOffset = saved && (await this.#otherDatabase(saved));
    // An offset of another database may only be a restored one from before a move.
    if (inStore === null && (inOffset === null || database.foreignTable === null)) return null;
    const placement = inOffset === null ? await this.#placement(database, saved) : null;
    if (placement === 'assigned') return null;
    // If the stores disagree, the checkpoint would win as the newer one. If they agree, the source refuses the offset.
    const resumesElsewhere =
      (inStore === null || inOffset === null) && placement === null && offsets.isVolatile !== true;
    const refuses =
      intent !== 'read' &&
      ((resumesElsewhere && intent !== 'repair') ||
        (inStore !== null && (await this.#isStillUsed(database, owner.checkpoint, intent))));
    return {
      refuses,
      problem: `The pipeline ${pipeline} in the ${inStore === null ? 'offset' : 'SQL'} store belongs to another database: ${String(inStore ?? inOffset)}.`,
      // A store that follows from the URL cannot be shared, so it is a copy.
      remedy:
        this.#config.environment?.hasOwnStore === true
          ? `${MOVED} ${resetRemedy(pipeline)}`
          : `${separate(database.name)} ${MOVED} Without a history, use \`strandline offsets set\` with --force.`,
    };
  }

  /**
   * Null unless an operator has set or reset the offset. That `assigned` the pipeline to this database if it took `--force`, and
   * otherwise only `moved` this database's own offset, perhaps while the config had another SQL store.
   */
  async #placement(database: UrlDatabase, saved: OffsetSeed | null): Promise<'assigned' | 'moved' | null> {
    const { checkpoint, urlDatabase } = recordsOf(saved?.identity ?? {});
    if (checkpoint !== undefined) return null;
    if (urlDatabase === database.name) return 'assigned';
    // A reset leaves no record, and neither does 0.5.0.
    const replaced = await this.#config.offsets.replaced(this.#config.name).catch(unknown);
    if (replaced?.offset && (await this.#otherDatabase(replaced.offset)) !== null) return 'assigned';
    return (saved ?? replaced) === null ? null : 'moved';
  }

  /** Whether the checkpoint was saved with another URL, for an outbox that is still there. */
  async #isStillUsed(database: UrlDatabase, checkpoint: OffsetSeed, intent: Intent): Promise<boolean> {
    // A pipeline that has kept its URL has only changed its table.
    const recorded = recordsOf(checkpoint.identity).urlDatabase;
    if (recorded === undefined ? database.foreignTable !== null : recorded === database.name) return false;
    const isThere = database.seesOutboxOf(checkpoint, this.#signal);
    return (await (intent === 'stop' ? isThere.catch(unknown) : isThere)) === true;
  }

  /** How the outbox of a saved position differs from the configured one; null unless it lies in another database. */
  async #otherDatabase(saved: OffsetSeed): Promise<string | null> {
    const { name: pipeline, source } = this.#config;
    const request = { pipeline, saved, connect: false, signal: this.#signal, log: this.#log };
    const mismatch = await source.compareIdentity?.(request);
    return mismatch?.mayHaveMoved === false ? mismatch.differences.join('; ') : null;
  }

  #loadOwner(): Promise<Stored['owner']> | undefined {
    const checkpoints: OperationCheckpoints | undefined = checkpointsOf(this.#config);
    return checkpoints?.load(this.#config.name, 'any server').catch(unknown);
  }

  /** Commands on one store keep working while the other is down, and report their own store's error. */
  async #load(): Promise<Stored> {
    const { name, offsets } = this.#config;
    const [saved, owner = null] = await Promise.all([offsets.load(name).catch(unknown), this.#loadOwner()]);
    return { saved, owner };
  }
}

function unknown(error: unknown): null {
  if (error instanceof StrandlineError) return null;
  throw error;
}
