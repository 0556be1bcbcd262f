import type { ConnectionTarget } from '@strandline/source-kit/setup';
import { databaseKindOf } from '@strandline/sql';
import { CliError } from '../errors.js';
import { defaultAdministrator, urlInDotenv } from './application.js';
import { loginOf, parseTarget } from './connection-url.js';
import type { Asker } from './asker.js';

/** Takes the database URL from the flag, the environment, `.env` or a prompt. Throws `CLI_INIT_MISSING`. */
export async function askTarget(given: string | undefined, asker: Asker | null): Promise<ConnectionTarget> {
  const found = defaultAdministrator() ?? '';
  const text = given ?? (found === urlInDotenv() && databaseKindOf(found) === null ? '' : found);
  if (text !== '') return withPassword(text);
  if (asker === null)
    throw new CliError(
      'CLI_INIT_MISSING',
      'No database URL was given.',
      'Give --url postgres://user@host:5432/database (or mysql://…), or set DATABASE_URL.',
    );
  const url = await asker.text('Database URL, such as postgres://user@host:5432/database or mysql://…', {
    check: (text) => {
      try {
        parseTarget(text);
        return null;
      } catch (error) {
        return (error as Error).message;
      }
    },
  });
  if (loginOf(url).password !== '') return parseTarget(url);
  const password = await asker.text('Password', { secret: true });
  return parseTarget(url, password);
}

/** If the URL has no password, uses the variable that psql or mysql would read. */
export function withPassword(text: string): ConnectionTarget {
  const connection = parseTarget(text);
  return parseTarget(text, process.env[connection.protocol === 'postgres' ? 'PGPASSWORD' : 'MYSQL_PWD']);
}
