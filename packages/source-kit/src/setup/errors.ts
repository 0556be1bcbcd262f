import { StrandlineError } from '@strandline/core';
import { ConnectionError, connectionLimitRemedy, messageOf } from '@strandline/sql';

/** Every code that `init` and the databases' setup code raise. */
export type SetupErrorCode =
  /** The connection string is invalid, or names no user or database. */
  | 'SETUP_URL'
  /** The server is unreachable or does not answer in time. */
  | 'SETUP_UNREACHABLE'
  /** The server refused the login. */
  | 'SETUP_LOGIN'
  /** The server cannot serve a pipeline, because it is a standby or too old. */
  | 'SETUP_SERVER'
  /** No table matches the name, or the tables do not share the mapped columns. */
  | 'SETUP_TABLE'
  /** The table has no such column, or no sample row has the JSON path. */
  | 'SETUP_COLUMN'
  /** A flag has an invalid value, or does not apply to this server. */
  | 'SETUP_CHOICE'
  /** The server refused a setup statement. The report shows which have run. */
  | 'SETUP_STATEMENT';

export class SetupError extends StrandlineError<SetupErrorCode> {
  override readonly name = 'SetupError';
}

interface FailedConnection {
  /** The subject of the message, such as `Postgres at db:5432/shop`. */
  readonly server: string;
  readonly isRefusedLogin: boolean;
  readonly loginRemedy: string;
}

/** Reports a connection that could not be opened, or that broke, under a `SETUP_` code. */
export function connectionFailure(
  cause: unknown,
  { server, isRefusedLogin, loginRemedy }: FailedConnection,
): SetupError {
  if (cause instanceof ConnectionError) return withSetupCode(cause);
  const message = messageOf(cause);
  if (isRefusedLogin)
    return new SetupError('SETUP_LOGIN', `${server} refused the login (${message}).`, loginRemedy, { cause });
  return new SetupError(
    'SETUP_UNREACHABLE',
    `${server} is unreachable or did not answer in time (${message}).`,
    connectionLimitRemedy(cause) ??
      'Check the host, the port and the network, and that the server is running.',
    { cause },
  );
}

/** The shared connection code has already explained its failure. */
function withSetupCode({ code, problem, remedy, cause }: ConnectionError): SetupError {
  if (code === 'SQL_URL') return new SetupError('SETUP_URL', `The database URL ${problem}`, remedy);
  return new SetupError(code === 'SQL_LOGIN' ? 'SETUP_LOGIN' : 'SETUP_UNREACHABLE', problem, remedy, {
    cause,
  });
}
