import { advise, remedyOf, type Logger, type StrandlineError } from '@strandline/core';
import type { PipelineConfig } from '../config/config.js';
import type { InstanceDetails } from '../status/instance-details.js';
import { errorFields } from '../support/error-fields.js';
import { problemWarning } from '../support/warnings.js';

type Refusal = NonNullable<InstanceDetails['loginRefused']>;

/**
 * Reports that the source or the SQL store refuses new connections. The open ones still work, so without this a standby would learn of
 * a changed password only when it has to take over.
 */
export class LoginWatch {
  readonly #config: Pick<PipelineConfig, 'source' | 'deadLetters'>;
  readonly #log: Logger;
  #refusal: Refusal | null = null;

  constructor(config: Pick<PipelineConfig, 'source' | 'deadLetters'>, log: Logger) {
    this.#config = config;
    this.#log = log;
  }

  /** A connection limit is no problem of an owner, which has its connections and needs no change to get new ones. It only logs that. */
  refusalOf(isOwner: () => boolean): Refusal | null {
    const isLimit = /_(UNREACHABLE|UNAVAILABLE)$/.test(this.#refusal?.causeCode ?? '');
    return isLimit && isOwner() ? null : this.#refusal;
  }

  /** Logs each refusal once. It asks no server. */
  sample(): void {
    const { source, deadLetters } = this.#config;
    const error = source.refusedLogin?.() ?? deadLetters?.refusedLogin?.() ?? null;
    const [before, refusal] = [this.#refusal, error && refusalOf(error)];
    this.#refusal = refusal;
    if (refusal === null || refusal.causeCode === before?.causeCode) return;
    this.#log.warn(
      { ...problemWarning('LOGIN_REFUSED', refusal), causeCode: refusal.causeCode, err: errorFields(error) },
      'the database refuses new connections: this process could neither reconnect nor take over',
    );
  }
}

/** A refusal is final only if the process never reads its credentials again. */
function refusalOf(error: StrandlineError): Refusal {
  const remedy = error.transient ? error : advise`${error} If you change the config, restart the process.`;
  return { causeCode: error.code, ...remedyOf(remedy) };
}
