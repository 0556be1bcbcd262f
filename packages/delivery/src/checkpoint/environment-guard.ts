import { StrandlineError, type Logger, type UrlDatabaseFacts } from '@strandline/core';
import { unlessAborted } from '@strandline/core/timing';
import { PipelineError } from '../support/errors.js';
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
    const shared =
      intent === 'repair' || intent === 'read' ? null : await this.#sharedStore(database.name, stored);
    if (shared !== null) return shared;
    if (database.foreignTable === null) return judgeOwnTable(pipeline, database, stored);
    const mustKnow =
      intent !== 'read' && intent !== 'stop' && (recordedDatabase(stored) ?? database.name) !== database.name;
    const facts: UrlDatabaseFacts | null = await database
      .inspect({ pipeline, signal: this.#signal })
      .catch((error: unknown) => (mustKnow ? Promise.reject(error as Error) : unknown(error)));
    return judgeForeignTable(pipeline, database, stored, facts ?? { hasOwnTable: null });
  }

  /**
   * A config whose table was corrected, but not its schema, still shares the other environment's SQL store. If they share the offset
   * too, its identity shows that. Otherwise only the checkpoint does.
   */
  async #sharedStore(database: string, { saved, owner }: Stored): Promise<Objection | null> {
    const { name: pipeline, source, offsets } = this.#config;
    // A process with its offsets in memory may start over on any table.
    if (saved !== null || !owner?.checkpoint || offsets.isVolatile === true) return null;
    const request = { pipeline, saved: owner.checkpoint, signal: this.#signal, log: this.#log };
    const mismatch = await source.compareIdentity?.({ ...request, connect: false });
    if (mismatch?.mayHaveMoved !== false || (await offsets.replaced(pipeline).catch(unknown)) !== null)
      return null;
    return {
      refuses: true,
      problem: `The pipeline ${pipeline} in the SQL store belongs to another database: ${mismatch.differences.join('; ')}.`,
      remedy: `${separate(database)} If the outbox was moved, run \`strandline verify --repair\`, or without a history \`strandline offsets set\` with --force.`,
    };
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
