import { StrandlineError, type ErrorDetails } from '@strandline/core';

type ConnectionErrorCode =
  /** The URL is malformed, or has a security parameter that cannot be honoured. Correct the part that the message names. */
  | 'SQL_URL'
  /** The TLS handshake or certificate check failed. Correct the TLS parameter that the message names. */
  | 'SQL_TLS'
  /** The login was refused, or the password function threw. Check the credentials and the service that issues them. */
  | 'SQL_LOGIN'
  /** No listed Postgres host is reachable in the required role. Check the hosts and `target_session_attrs`. */
  | 'SQL_NO_HOST';

/** A failure to connect. Each package reports its `problem` and `remedy` under one of its own public codes. */
export class ConnectionError extends StrandlineError<ConnectionErrorCode> {
  override readonly name = 'ConnectionError';
  readonly problem: string;

  constructor(code: ConnectionErrorCode, problem: string, remedy: string, details?: ErrorDetails) {
    super(code, problem, remedy, details);
    this.problem = problem;
  }
}

/** `problem` continues a sentence that begins with the option's name. There is no cause, since that could quote the password. */
export function urlError(problem: string, remedy: string): ConnectionError {
  return new ConnectionError('SQL_URL', problem, remedy);
}

export function malformedUrl(example: string): ConnectionError {
  return urlError(
    'is not a valid connection string.',
    `Write it as ${example}, with special characters percent-encoded.`,
  );
}
