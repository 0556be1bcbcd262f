import { SHARED_OFFSET_REMEDY, StrandlineError, type IdentityMismatch, type Offset } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import type { EnvironmentGuard, Intent } from '../checkpoint/environment-guard.js';
import { loadProgress } from '../checkpoint/progress.js';
import type { PipelineConfig } from '../config/config.js';
import { loadAnyOffset } from '../state/any-offset.js';
import { readInstanceDetails } from '../status/instance-details.js';
import { errorFields } from '../support/error-fields.js';
import { isRetryable, PipelineError, unlessStopped } from '../support/errors.js';
import type { IdentityCheck, OperationsContext } from './context.js';

/** Milliseconds within which an idle owner with a SQL store saves its offset. On Kafka the store's copy lags by 5 s. */
const OWNER_SAVES_WITHIN = 8_000;
/** An offset that was saved longer ago than this has no such owner, whatever the clocks' difference. */
const RECENT = 300_000;

type GuardContext = Pick<OperationsContext, 'name' | 'offsets' | 'runner' | 'signal' | 'log'>;

/**
 * Refuses commands from a config whose source is not the one that the pipeline's offset belongs to, such as staging's
 * when it shares Redis and the pipeline's name with production. Throws `PIPELINE_IDENTITY`.
 */
export class IdentityGuard implements IdentityCheck {
  readonly #context: GuardContext;
  readonly #config: PipelineConfig;
  readonly #environment: EnvironmentGuard | undefined;

  constructor(context: GuardContext, config: PipelineConfig, environment: EnvironmentGuard | undefined) {
    this.#environment = environment;
    this.#context = context;
    this.#config = config;
  }

  async check(effect: 'stop' | 'change' = 'change'): Promise<void> {
    await this.checkEnvironment(effect);
    const found = await unlessStopped(this.#context, () => this.#compare(effect));
    if (found === null) return;
    throw this.#foreign(
      found.mismatch,
      'If the source was moved, run strandline doctor for how to move the offset.',
    );
  }

  async checkEnvironment(intent: Intent): Promise<void> {
    const { runner, signal } = this.#context;
    const environment = this.#environment;
    // An owner has passed this check. After a stop, the command itself reports that its stores are closed.
    if (environment === undefined || runner.sessions().length > 0 || signal.aborted) return;
    await unlessStopped(this.#context, () => environment.check(intent));
  }

  async checkReplacement(force: boolean): Promise<void> {
    const found = await unlessStopped(this.#context, () =>
      this.#compare('change').catch((error: unknown) => {
        if (force && error instanceof StrandlineError) return null;
        throw error;
      }),
    );
    if (found === null) return;
    const { mismatch, saved } = found;
    if (!mismatch.mayHaveMoved && !force)
      throw this.#foreign(
        mismatch,
        'To assign the pipeline name to this source anyway, run strandline offsets set or reset with --force.',
      );
    if (await this.#isBeingSaved(saved))
      throw this.#foreign(mismatch, 'That pipeline is running. If the source was moved, stop it first.');
    this.#context.log.warn(
      { differences: mismatch.differences },
      'The saved offset belongs to another source.',
    );
  }

  async #compare(effect: 'stop' | 'change'): Promise<{ mismatch: IdentityMismatch; saved: Offset } | null> {
    const { name: pipeline, runner, signal, log } = this.#context;
    const { source, partitioned } = this.#config;
    const first = partitioned?.partition(0) ?? source;
    // In an owner, the source already checked the offset when it opened.
    if (first.compareIdentity === undefined || runner.sessions().length > 0) return null;
    const saved = await this.#savedOffset();
    if (saved === null) return null;
    const request = { pipeline, saved, signal, log };
    let mismatch: IdentityMismatch | null;
    try {
      mismatch = await first.compareIdentity({ ...request, connect: true });
    } catch (error) {
      if (signal.aborted) throw error;
      mismatch = await first.compareIdentity({ ...request, connect: false });
      if (mismatch === null) await this.#allowUnverified(effect, error);
    }
    return mismatch && { mismatch, saved };
  }

  /** Commands on the SQL store keep working while the offset store is down. */
  async #savedOffset(): Promise<Offset | null> {
    const { name, offsets, deadLetters, environment } = this.#config;
    try {
      const saved = await loadAnyOffset(offsets, name);
      // Another database's offset is out of sight, but a copy of that database has its checkpoint.
      return saved ?? (environment === undefined ? null : (await loadProgress(this.#config)).offset);
    } catch (error) {
      // Resetting is the remedy for an offset that cannot be read.
      if (error instanceof StrandlineError && error.code === 'OFFSETS_CORRUPT') return null;
      if (deadLetters === undefined || !isRetryable(error)) throw error;
      this.#context.log.warn(
        { err: errorFields(error) },
        "Cannot read the offset; the source's identity is not checked.",
      );
      return null;
    }
  }

  /** The configured names match, but the server could not be asked. */
  async #allowUnverified(effect: 'stop' | 'change', cause: unknown): Promise<void> {
    const { name, offsets, log } = this.#context;
    if (!isRetryable(cause)) throw cause;
    const reports = effect === 'stop' ? [] : await offsets.instances.list(name).catch(() => []);
    const states = reports.map(({ details }) => readInstanceDetails(details)?.source?.state ?? 'closed');
    if (states.some((state) => state !== 'closed' && state !== 'reconnecting')) {
      throw new PipelineError(
        'PIPELINE_IDENTITY',
        `This config cannot reach its source, while the running pipeline ${name} reaches its own: they may be different sources. Nothing was changed.`,
        'Run the command where the source can be reached. Pausing and holding keys work without it.',
        { cause, transient: true },
      );
    }
    log.warn(
      { err: errorFields(cause) },
      'Cannot reach the source; only its configured names were compared with the offset.',
    );
  }

  /** The processes of another source report to another SQL store, so only their offset shows that they run. */
  async #isBeingSaved(saved: Offset): Promise<boolean> {
    const { name, offsets, deadLetters } = this.#config;
    if (deadLetters?.state === undefined || Date.now() - Date.parse(saved.savedAt) > RECENT) return false;
    const { signal } = this.#context;
    for (let waited = 0; waited < OWNER_SAVES_WITHIN && !signal.aborted; waited += 500) {
      await pause(500, signal);
      if ((await loadAnyOffset(offsets, name))?.savedAt !== saved.savedAt) return true;
    }
    return false;
  }

  #foreign({ differences }: IdentityMismatch, advice: string): Error {
    return new PipelineError(
      'PIPELINE_IDENTITY',
      `The pipeline ${this.#config.name} in ${this.#config.offsets.name} belongs to another source: ${differences.join('; ')}. Nothing was changed.`,
      `Correct the connection. ${SHARED_OFFSET_REMEDY} ${advice}`,
    );
  }
}
