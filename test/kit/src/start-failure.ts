import { ServerError, type ServerErrorCode } from '@strandline/servers';

/** The error of a server's start as plain data, for its way from the global setup to a test's process. */
export interface StartFailure {
  readonly code: ServerErrorCode;
  readonly message: string;
}

export function failureOf(error: unknown): StartFailure {
  return error instanceof ServerError
    ? { code: error.code, message: error.message }
    : { code: 'SERVER_START_FAILED', message: String(error) };
}

export function errorOf({ code, message }: StartFailure): Error {
  return Object.assign(new Error(message), { code });
}
