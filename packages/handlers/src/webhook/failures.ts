import type { ErrorDetails } from '@strandline/core';
import { PrivateAddressError } from './connector.js';
import { WebhookError, WebhookRefusedError } from './errors.js';
import { ResponseTimeoutError } from './exchange.js';
import { ProxyError } from './proxy.js';

/** The codes of failed certificate checks in OpenSSL and Node. */
const TLS =
  /^(CERT_|UNABLE_TO_|DEPTH_ZERO_SELF_SIGNED|SELF_SIGNED|ERR_TLS_|ERR_SSL_|EPROTO|HOSTNAME_MISMATCH|INVALID_|CRL_|PATH_LENGTH)/;

/** Explains why a request got no response. undici's error is not kept, because it may contain the request or response. */
export function failureOf(error: unknown, url: URL, timeout: number, details: ErrorDetails): Error {
  const { origin } = url;
  if (error instanceof PrivateAddressError) {
    return new WebhookRefusedError(
      'WEBHOOK_PRIVATE_ADDRESS',
      `${origin} resolves to ${error.address}, which is not a public address.`,
      'Use a public receiver, or remove refusePrivateAddresses if this one is intended.',
    );
  }
  if (error instanceof ProxyError)
    return new WebhookError(
      'WEBHOOK_PROXY',
      `${origin} was not reached: ${error.message}.`,
      error.remedy,
      details,
    );
  if (error instanceof ResponseTimeoutError) {
    return new WebhookError(
      'WEBHOOK_TIMEOUT',
      `${origin} did not answer within ${String(timeout)} ms.`,
      "Lower the pipeline's concurrency to the number of requests that the receiver serves at once, because the others wait in its queue. If a single request needs this long, raise timeout and handlerTimeout.",
      details,
    );
  }
  const code = codeOf(error);
  if (code === 'UND_ERR_CONNECT_TIMEOUT') {
    return new WebhookError(
      'WEBHOOK_TIMEOUT',
      `Connecting to ${origin} timed out.`,
      'Check that the receiver is running and that no firewall blocks it, or raise connectTimeout.',
      details,
    );
  }
  if (TLS.test(code)) {
    return new WebhookError(
      'WEBHOOK_TLS',
      `The TLS handshake with ${origin} failed (${code}).`,
      "Check the receiver's certificate. Set tls.ca for a private CA, and tls.cert and tls.key if it requires a client certificate.",
      details,
    );
  }
  return new WebhookError(
    'WEBHOOK_CONNECT',
    `The connection to ${origin} failed or was closed before the response (${code}).`,
    'Check that the receiver is running and reachable from this host.',
    details,
  );
}

function codeOf(error: unknown): string {
  const { code } = error as { code?: unknown };
  return typeof code === 'string' ? code : 'no code';
}
