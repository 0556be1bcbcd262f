import { advise, joined, strandline, warning, type Controls, type Logger } from '@strandline/core';
import { pause } from '@strandline/core/timing';
import {
  errorFields,
  isRetryable,
  PipelineError,
  releaseCommand,
  splitHolds,
  type PipelineConfig,
  type Session,
} from '@strandline/delivery';
import type { OpenReplayRequest } from '../reading/open-replay.js';

/** Milliseconds between polls. */
const POLL_INTERVAL = 1_000;

/** The most held keys that a message names. */
const NAMED = 10;

const RELEASE_LISTED = advise`Release the keys that ${strandline('keys', 'list')} shows.`;

export async function keysHeldIn({ name, offsets }: PipelineConfig): Promise<string[]> {
  return splitHolds((await offsets.controls.load(name)).held).operators.map(({ key }) => key);
}

/**
 * Warns that the replay will wait for keys that an operator holds. A rebuild throws `REPLAY_BUSY` instead,
 * because it must not wait after its hook has cleared the keys.
 */
export function announceHolds({ request, log }: OpenReplayRequest, keys: readonly string[]): void {
  if (keys.length === 0) return;
  const shown = keys.slice(0, NAMED);
  if (request.mode !== 'rebuild') {
    log.warn(
      { keys: shown, held: keys.length, ...warning('REPLAY_BUSY', RELEASE_LISTED) },
      'An operator holds these keys. The replay cannot finish until they are released.',
    );
    return;
  }
  const more = keys.length > NAMED ? `, and ${String(keys.length - NAMED)} more` : '';
  const release = more === '' ? advise`Run ${joined(shown.map(releaseCommand), ', ')}.` : RELEASE_LISTED;
  throw new PipelineError(
    'REPLAY_BUSY',
    `An operator holds the keys ${shown.map((key) => JSON.stringify(key.slice(0, 200))).join(', ')}${more}. Nothing was changed.`,
    advise`${release} To leave them held, name the keys to rebuild with --key or --keys-file.`,
  );
}

/**
 * Applies the keys that operators hold in a pipeline to the session of its replay. The pause does not apply: operators pause
 * a pipeline in order to replay. While the store is unreachable the last known holds apply.
 */
export class OperatorHolds {
  readonly #config: PipelineConfig;
  readonly #session: Session;
  readonly #log: Logger;
  readonly #stopping = new AbortController();
  #keys: ReadonlySet<string> = new Set();
  #revision = -1;
  #unreachable = false;
  #wasWaiting = false;

  /** @param config the live pipeline's config */
  constructor(config: PipelineConfig, session: Session, log: Logger) {
    this.#config = config;
    this.#session = session;
    this.#log = log;
  }

  /** Resolves when the current holds apply, or after `stop`. Never rejects. */
  async start(): Promise<void> {
    const { signal } = this.#stopping;
    await this.#poll();
    while (this.#unreachable && !signal.aborted) await this.#pollLater();
    void this.#follow();
  }

  stop(): void {
    this.#stopping.abort();
  }

  async #follow(): Promise<void> {
    while (!this.#stopping.signal.aborted) {
      await this.#pollLater();
      const { held } = this.#session.executor.counts();
      if (held > 0 && !this.#wasWaiting)
        this.#log.warn(
          { held, ...warning('REPLAY_BUSY', RELEASE_LISTED) },
          'The replay cannot finish until an operator releases the held keys.',
        );
      this.#wasWaiting = held > 0;
    }
  }

  async #pollLater(): Promise<void> {
    await pause(POLL_INTERVAL, this.#stopping.signal);
    if (!this.#stopping.signal.aborted) await this.#poll();
  }

  async #poll(): Promise<void> {
    const { name, offsets } = this.#config;
    try {
      const found = await offsets.controls.newer(name, this.#revision);
      this.#unreachable = false;
      if (found !== null) this.#apply(found);
    } catch (error) {
      if (!isRetryable(error)) {
        this.stop();
        this.#session.shutdown.begin(error);
      } else if (!this.#unreachable)
        this.#log.warn({ err: errorFields(error) }, 'cannot read the held keys; will retry');
      this.#unreachable = true;
    }
  }

  #apply({ held, revision }: Controls): void {
    const { executor, dispatcher } = this.#session;
    const keys = new Set(splitHolds(held).operators.map(({ key }) => key));
    executor.holds.add(keys);
    executor.holds.release([...this.#keys].filter((key) => !keys.has(key)));
    this.#keys = keys;
    this.#revision = revision;
    dispatcher.pump();
  }
}
