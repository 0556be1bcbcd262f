import {
  StrandlineError,
  type Logger,
  type OffsetSeed,
  type UrlDatabase,
  type UrlDatabaseFacts,
} from '@strandline/core';
import { unlessAborted } from '@strandline/core/timing';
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
    const objection = await this.objection(intent, stored);
    if (objection === null) return;
    const { refuses, problem, remedy } = objection;
    if (refuses) throw new PipelineError('PIPELINE_IDENTITY', `${problem} Nothing was changed.`, remedy);
    if (problem !== this.#warned) this.#log.warn({ remedy }, problem);
    this.#warned = problem;
  }

  async objection(intent: Intent, known?: Stored): Promise<Objection | null> {
    const { name: pipeline, source } = this.#config;
    const { urlDatabase: database } = source;
    // A URL without a database does not seem to choose an environment.
    if (database === undefined || database.name === '') return null;
    // `status` must not wait for a store that is down, when the config gives no reason for doubt.
    if (database.foreignTable === null && intent === 'read') return null;
    const stored = known ?? (await unlessAborted(this.#load(), this.#signal));
    const shared = intent === 'read' ? null : await this.#sharedStore(database, stored, intent);
    if (shared !== null) return shared;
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
   * its schema. That resembles an outbox that has moved to another database, except that the old one is still there.
   */
  async #sharedStore(database: UrlDatabase, stored: Stored, intent: Intent): Promise<Objection | null> {
    const { name: pipeline, offsets } = this.#config;
    const { saved, owner } = stored;
    // A process with its offsets in memory may start over on any table.
    if (!owner?.checkpoint || offsets.isVolatile === true) return null;
    const inStore = await this.#otherDatabase(owner.checkpoint);
    const inOffset = saved && (await this.#otherDatabase(saved));
    // An offset of another database may only be a restored one from before a move.
    if (inStore === null && (inOffset === null || database.foreignTable === null)) return null;
    // An operator who has set or reset the offset for this outbox has decided already.
    const isPlaced =
      saved === null
        ? (await offsets.replaced(pipeline).catch(unknown)) !== null
        : inOffset === null && recordsOf(saved.identity).checkpoint === undefined;
    if (isPlaced) return null;
    // If the stores disagree, the checkpoint would win as the newer one. If they agree, the source refuses the offset.
    const storesDisagree = inStore === null || inOffset === null;
    if (intent === 'repair' || !storesDisagree) {
      // A pipeline that has kept its URL has only changed its table.
      const recorded = recordedDatabase(stored);
      const hasKeptUrl = recorded === undefined ? database.foreignTable !== null : recorded === database.name;
      if (inStore === null || hasKeptUrl) return null;
      const isThere = database.seesOutboxOf(owner.checkpoint, this.#signal);
      if ((await (intent === 'repair' ? isThere : isThere.catch(unknown))) !== true) return null;
    }
    return {
      refuses: true,
      problem: `The pipeline ${pipeline} in the ${inStore === null ? 'offset' : 'SQL'} store belongs to another database: ${String(inStore ?? inOffset)}.`,
      remedy: `${separate(database.name)} Only if the outbox was moved and no application uses the old one, rename the old table if it still exists, and run \`strandline verify --repair\`. Without a history, use \`strandline offsets set\` with --force.`,
    };
  }

  /** How the outbox of a saved position differs from the configured one; null unless it lies in another database. */
  async #otherDatabase(saved: OffsetSeed): Promise<string | null> {
    const { name: pipeline, source } = this.#config;
    const request = { pipeline, saved, connect: false, signal: this.#signal, log: this.#log };
    const mismatch = await source.compareIdentity?.(request);
    return mismatch?.mayHaveMoved === false ? mismatch.differences.join('; ') : null;
  }

  /** Commands on one store keep working while the other is down, and report their own store's error. */
  async #load(): Promise<Stored> {
    const { name, offsets } = this.#config;
    const [saved, owner = null] = await Promise.all([
      offsets.load(name).catch(unknown),
      checkpointsOf(this.#config)?.load(name).catch(unknown),
    ]);
    return { saved, owner };
  }
}

function unknown(error: unknown): null {
  if (error instanceof StrandlineError) return null;
  throw error;
}
