import {
  advise,
  MOVED_HERE,
  question,
  SOURCE_OPERATION,
  strandline,
  StrandlineError,
  warning,
  type IdentityMismatch,
  type Offset,
  type RemedyLike,
} from '@strandline/core';
import { within } from '@strandline/core/timing';
import type { PipelineConfig } from '../config/config.js';
import { loadAnyOffset } from '../state/any-offset.js';
import { readInstanceDetails } from '../status/instance-details.js';
import { errorFields } from '../support/error-fields.js';
import { isRetryable, PipelineError, problemOf, unlessStopped } from '../support/errors.js';
import { isBeingSaved } from './being-saved.js';
import type { Effect, IdentityCheck, OperationsContext } from './context.js';

/** Milliseconds. A command that only reads must not wait long for a store that is down, when the answer can only be a warning. */
const PATIENCE = 3_000;

type Context = Pick<OperationsContext, 'name' | 'runner' | 'signal' | 'log'>;

/** Keeps the commands of one environment away from another's pipeline. */
export class CommandGuard implements IdentityCheck {
  readonly #config: PipelineConfig;
  readonly #context: Context;
  #hasWarned = false;

  constructor(config: PipelineConfig, context: Context) {
    this.#config = config;
    this.#context = context;
  }

  async check(effect: 'stop' | 'change' = 'change'): Promise<void> {
    // Both checks ask one server, with one login.
    const ended = new AbortController();
    try {
      await this.checkEnvironment(effect, ended.signal);
      await this.#unlessOwner(async () => {
        const found = await this.#compare(effect === 'stop', ended.signal);
        const ifMoved = advise`run ${strandline('doctor')}, which says how to move the offset.`;
        if (found !== null) throw this.#foreign(found, ifMoved);
      });
    } finally {
      ended.abort();
    }
  }

  checkReplacement(force: boolean): Promise<void> {
    return this.#unlessOwner(async () => {
      const { name, offsets, environment, deadLetters } = this.#config;
      const found = await this.#compare(force).catch((error: unknown) => {
        if (force && error instanceof StrandlineError) return null;
        throw error;
      });
      if (found === null) return;
      if (!found.mayHaveMoved && !force)
        throw this.#foreign(
          found,
          'repeat this command with --force, which assigns the offset to this source.',
        );
      // Only a database has a record of its place. For any other source, this is the one sign of another environment.
      const load = (): Promise<Offset | null> => loadAnyOffset(offsets, name);
      const isWatched = environment === undefined && deadLetters?.state !== undefined;
      if (isWatched && (await isBeingSaved(load, found.saved, this.#context.signal)))
        throw this.#foreign(found, 'stop the pipeline first, because it is still running there.');
      this.#context.log.warn(
        { differences: found.differences },
        'The saved offset belongs to another source.',
      );
    });
  }

  checkEnvironment(effect: Effect, operation?: AbortSignal): Promise<void> {
    return this.#unlessOwner(async () => {
      const { environment } = this.#config;
      // After a stop, the command itself reports that its stores are closed.
      if (environment === undefined || this.#context.signal.aborted) return;
      if (effect === 'read') {
        await within(PATIENCE, this.#warn());
        return;
      }
      const standing = await environment.look(operation).catch(async (error: unknown) => {
        const isSourceDown = isRetryable(error) && /^(PG|MYSQL)_/.test((error as StrandlineError).code);
        if (isSourceDown && (effect === 'stop' || (await environment.hasKnownAddress()))) return null;
        // The tables are about to be made usable.
        if (effect === 'migrate' && error instanceof StrandlineError) return null;
        throw error;
      });
      if (!standing?.doubt || standing.doubt.kind === 'unfinished') return;
      if (effect === 'repair' && standing.doubt.kind === 'moved') return;
      if (effect !== 'migrate' || standing.isStoreShared) throw standing.doubt.error;
    });
  }

  /** Never rejects: the command reports a server that fails. */
  async #warn(): Promise<void> {
    if (this.#hasWarned) return;
    const error = (await this.#config.environment?.look().catch(() => null))?.doubt?.error;
    if (error === undefined) return;
    this.#hasWarned = true;
    this.#context.log.warn(warning(error.code, error), problemOf(error));
  }

  /** An owner has passed these checks, and its source has checked the offset. */
  async #unlessOwner(check: () => Promise<void>): Promise<void> {
    if (this.#context.runner.sessions().length === 0) await unlessStopped(this.#context, check);
  }

  /**
   * How the offset differs from the config's source. Commands on the SQL store keep working while the offset store is down, and all do
   * while the source is down for everyone.
   *
   * @param isUrgent it also works if only this config cannot reach the source
   */
  async #compare(
    isUrgent: boolean,
    operation?: AbortSignal,
  ): Promise<(IdentityMismatch & { readonly saved: Offset }) | null> {
    const [{ name: pipeline, source, partitioned, offsets, deadLetters }, { signal, log }] = [
      this.#config,
      this.#context,
    ];
    const first = partitioned?.partition(0) ?? source;
    if (first.compareIdentity === undefined) return null;
    const saved = await loadAnyOffset(offsets, pipeline).catch((cause: unknown) => {
      // Resetting is the remedy for an offset that cannot be read.
      if (cause instanceof StrandlineError && cause.code === 'OFFSETS_CORRUPT') return null;
      if (deadLetters === undefined || !isRetryable(cause)) throw cause;
      log.warn({ err: errorFields(cause) }, "Cannot read the offset; the source's identity is not checked.");
      return null;
    });
    if (saved === null) return null;
    const request = { pipeline, saved, signal, log, [SOURCE_OPERATION]: operation };
    try {
      const mismatch = await first.compareIdentity({ ...request, connect: true });
      return mismatch && { ...mismatch, saved };
    } catch (cause) {
      if (signal.aborted) throw cause;
      const mismatch = await first.compareIdentity({ ...request, connect: false });
      if (mismatch) return { ...mismatch, saved };
      if (!isRetryable(cause)) throw cause;
      if (!isUrgent && (await this.#isSourceReached()))
        throw new PipelineError(
          'PIPELINE_IDENTITY',
          `This config cannot reach its source, while the running pipeline ${pipeline} reaches its own: they may be different sources. Nothing was changed.`,
          'Run the command where the source can be reached. Pausing and holding keys work without it.',
          { cause, transient: true },
        );
      const problem = 'Cannot reach the source; only its configured names were compared with the offset.';
      log.warn({ err: errorFields(cause) }, problem);
      return null;
    }
  }

  async #isSourceReached(): Promise<boolean> {
    const reports = await this.#config.offsets.instances.list(this.#config.name).catch(() => []);
    const states = reports.map(({ details }) => readInstanceDetails(details)?.source?.state ?? 'closed');
    return states.some((state) => state !== 'closed' && state !== 'reconnecting');
  }

  #foreign({ differences }: IdentityMismatch, ifMoved: RemedyLike): PipelineError {
    const { name, offsets } = this.#config;
    return new PipelineError(
      'PIPELINE_IDENTITY',
      `The pipeline ${name} in ${offsets.name} belongs to another source: ${differences.join('; ')}. Nothing was changed.`,
      question(
        'Why does this config read another source?',
        ['its connection is wrong', 'correct it.'],
        // Another pipeline name would separate them too, but it makes a pipeline that has only moved skip its undelivered events.
        ['this is another environment', 'give it its own keyPrefix or directory for the offsets.'],
        [MOVED_HERE, ifMoved],
      ),
    );
  }
}
