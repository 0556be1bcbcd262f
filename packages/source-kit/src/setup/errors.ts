import { StrandlineError } from '@strandline/core';
import { ConnectionError, connectionLimitRemedy, messageOf } from '@strandline/sql';

/** Every code that `init` and the databases' setup code raise. */
export type SetupErrorCode =
  /** The URL given to `init` or `setup` is malformed, names no user or database, names another database than the config, or lacks the TLS that Neon needs for a new role. Correct it. */
  | 'SETUP_URL'
  /** The server is unreachable or timed out. Check the host, port and network. */
  | 'SETUP_UNREACHABLE'
  /** The server refused the login or the database. Check the credentials and the database name. */
  | 'SETUP_LOGIN'
  /** The server is a standby, or is too old. Connect to a supported primary. */
  | 'SETUP_SERVER'
  /** The table does not exist or cannot be an outbox, or the tables differ in columns. Run your migrations, correct `--table`, or pass `--create-table`. */
  | 'SETUP_TABLE'
  /** The table has no such column, no sample row has the JSON path, or `--id` names several columns. Correct the flag that names it. */
  | 'SETUP_COLUMN'
  /**
   * A flag's value is invalid or does not apply to this server, or the pipeline name is in use. Correct the flag that the
   * message names.
   */
  | 'SETUP_CHOICE'
  /** The server rejected a setup statement. Others may have run. Run it as a privileged user, and run the command again. */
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
