import { MysqlDatabase } from '@strandline/mysql/setup';
import { PostgresDatabase } from '@strandline/postgres/setup';
import type { Choice } from '@strandline/source-kit/setup';

/** The choice of `init --prune 0`. */
export const PRUNE = { keep: '0', createdAt: 'created_at' } as const;

const ROLE = 'strandline';
/** The role belongs to the server, so the first database of a part creates it and the others reuse it. */
const PASSWORD = 'bench';

/**
 * Runs the statements of `strandline init --apply` for the table `outbox`, and returns the URL of the role that they create.
 * They also create the store's schema or database, and on Postgres the publication `strandline_<name>`.
 *
 * @param url of the superuser
 */
export async function createInitRole(
  url: string,
  choice: Pick<Choice, 'name' | 'start' | 'prune'>,
): Promise<string> {
  const { protocol, username: user, host, pathname } = new URL(url);
  const connection = { url, user, target: host + pathname };
  const isPostgres = protocol.startsWith('postgres');
  const database = isPostgres
    ? new PostgresDatabase({ ...connection, protocol: 'postgres' })
    : new MysqlDatabase({ ...connection, protocol: 'mysql' });
  const steps = await database.missing({
    ...choice,
    table: { schema: isPostgres ? 'public' : pathname.slice(1), name: 'outbox' },
    create: false,
    // The grants cover the whole table, whichever columns are mapped.
    mapping: { id: 'id', key: ['key'], type: null, payload: 'payload', headers: null },
    role: ROLE,
    deadLetters: true,
  });
  await database.run(steps, PASSWORD, () => undefined);
  return Object.assign(new URL(url), { username: ROLE, password: PASSWORD }).href;
}
