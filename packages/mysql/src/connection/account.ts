import { mysqlAccount, type MysqlClient } from '@strandline/sql';
import { gapRemedy, gapWaysOf, remedyOf, type Remedy, type RemedyLike } from '@strandline/core';
import { MysqlSourceError } from '../config/errors.js';
import { queryRows, withSession, type Connector } from './connection.js';

/** Stands in a grant for the account, whose host only the server knows. It is replaced before the text is shown. */
export const ACCOUNT = '<user>';

export async function readAccount(sql: MysqlClient): Promise<string> {
  const [row] = await queryRows(sql, 'select current_user() as account');
  return mysqlAccount(row?.['account'] ?? '');
}

/** Never rejects. A server that denies the database names the account in its refusal. */
export function accountOf(connector: Connector): Promise<string> {
  return withSession(connector, readAccount).catch((error: unknown) => {
    const [, user, host = ''] = /user '(.*?)'@'([^']*)' to database/s.exec(String(error)) ?? [];
    return user === undefined ? ACCOUNT : mysqlAccount(`${user}@${host}`);
  });
}

/** Completes the grant in the error's remedy. Any other error is returned as it is. */
export async function withAccount(error: unknown, connector: Connector): Promise<unknown> {
  if (!(error instanceof MysqlSourceError) || !error.remedy.includes(ACCOUNT)) return error;
  const account = await accountOf(connector);
  const named = (given: RemedyLike): Remedy => {
    const steps = remedyOf(given);
    return { ...steps, remedy: steps.remedy.replaceAll(ACCOUNT, () => account) };
  };
  const ways = gapWaysOf(error);
  const { around, withoutHistory } = ways ?? {};
  const remedy =
    ways === undefined
      ? named(error)
      : gapRemedy({
          ...ways,
          around: around && ((steps) => named(around(steps))),
          withoutHistory: withoutHistory === undefined ? undefined : named(withoutHistory),
        });
  const { code, message, position, cause, transient } = error;
  const problem = message.slice(0, -error.remedy.length).trim();
  return new MysqlSourceError(code, problem, remedy, { position, cause, transient });
}
