import { PermanentError, StrandlineError, type ErrorDetails } from '@strandline/core';

/**
 * The error codes of this package. No message contains a payload, a header value, a secret, a URL's path or query, or any part
 * of a response except its status.
 */
export type WebhookErrorCode =
  /** An option of `webhook()` or `webhookBatch()` is invalid. Correct the option that the message names. */
  | 'WEBHOOK_CONFIG'
  /** The `url` function returned an invalid URL, or one outside `origins`. Not retried. Correct the function, or add the origin. */
  | 'WEBHOOK_URL'
  /**
   * The payload is not JSON, or the event's fields are too long for HTTP headers. Not retried. Fix the producer or
   * `payloadFormat`, or use `body: 'envelope'`.
   */
  | 'WEBHOOK_PAYLOAD'
  /**
   * A forwarded column is not mapped: add it to `outbox.columns`. Or the event's headers are invalid or too large, which is
   * not retried: correct `forward` or the producer.
   */
  | 'WEBHOOK_FORWARD'
  /** The receiver answered with an error status. It is retried unless it is in `permanent`. Check the receiver's log. */
  | 'WEBHOOK_STATUS'
  /** The receiver listed the event in its failure report. Check the receiver's log. The event is retried unless it was marked permanent. */
  | 'WEBHOOK_REJECTED'
  /** The receiver's failure report is malformed or incomplete. Fix the receiver. The whole request is retried. */
  | 'WEBHOOK_REPORT'
  /** The receiver answered with a redirect, which is neither followed nor retried. Set `url` to the final address. */
  | 'WEBHOOK_REDIRECT'
  /**
   * Connecting or the response took too long. Lower the pipeline's `concurrency` to the number of requests that the receiver serves at
   * once. Otherwise check the receiver, or raise `connectTimeout` or `timeout`.
   */
  | 'WEBHOOK_TIMEOUT'
  /** The connection failed, or broke before the response. Check that the receiver is up and reachable. */
  | 'WEBHOOK_CONNECT'
  /**
   * The proxy is unreachable, or refused the credentials or the tunnel. Check the proxy's URL, its credentials, and that it
   * allows the receiver.
   */
  | 'WEBHOOK_PROXY'
  /** The TLS handshake or certificate check failed. Check the receiver's certificate, and `tls.ca`, `tls.cert` and `tls.key`. */
  | 'WEBHOOK_TLS'
  /** The host has a private address, and `refusePrivateAddresses` is set. Not retried. Use a public receiver, or unset the option. */
  | 'WEBHOOK_PRIVATE_ADDRESS';

/** A delivery failure that a retry may fix, or an invalid option. */
export class WebhookError extends StrandlineError<WebhookErrorCode> {
  override readonly name = 'WebhookError';
  /** The HTTP status, with `WEBHOOK_STATUS` when it is retried. */
  readonly status: number | undefined;

  constructor(
    code: WebhookErrorCode,
    problem: string,
    remedy: string,
    details: ErrorDetails = {},
    status?: number,
  ) {
    super(code, problem, remedy, { transient: code !== 'WEBHOOK_CONFIG', ...details });
    this.status = status;
  }
}

/** A permanent delivery failure: the failure policy applies at once. */
export class WebhookRefusedError extends PermanentError {
  readonly code: WebhookErrorCode;
  readonly remedy: string;

  constructor(code: WebhookErrorCode, problem: string, remedy: string) {
    super(`${problem} ${remedy}`);
    this.code = code;
    this.remedy = remedy;
  }
}

/** Marks an error for `isRefusal`. */
export function asRefusal(error: WebhookRefusedError): WebhookRefusedError {
  return Object.assign(error, { isRefusal: true });
}

export function configError(problem: string): WebhookError {
  return new WebhookError('WEBHOOK_CONFIG', problem, 'Correct the options of webhook({ … }).');
}

export function givenBatchError(): WebhookError {
  return new WebhookError(
    'WEBHOOK_CONFIG',
    'The pipeline has the option batch, but webhook() posts single events.',
    'Use webhookBatch(), or remove the option.',
  );
}
