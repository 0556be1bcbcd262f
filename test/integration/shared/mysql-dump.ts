import { mysqlDump, withConnection, type MysqlServer } from '@strandline/servers';

/** Dumps with the flags of the guide to backups, and without GTIDs, so that any server accepts the dump. */
export function takeDump(kind: MysqlServer['kind'], url: string, ...args: string[]): Promise<string> {
  const flags = [
    '--single-transaction',
    '--hex-blob',
    ...(kind === 'mysql' ? ['--set-gtid-purged=OFF'] : []),
  ];
  return mysqlDump(kind, url, [...flags, ...args]);
}

/** Runs a dump's statements. MariaDB's first line is a command of its client, which the server would refuse. */
export async function loadDump(url: string, dump: string): Promise<void> {
  const statements = dump.replace(/^\/\*M!999999.*$/m, '');
  await withConnection(`${url}?multipleStatements=true`, (sql) => sql.query(statements));
}
