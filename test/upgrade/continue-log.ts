import { withConnection } from '@strandline/servers';
import type { GoldenDatabase } from './database.js';
import type { UnreadLog } from './fixtures.js';

/**
 * Moves the slot to the start of the unread log. Its events commit at other LSNs than the release saw, in the WAL segment
 * after that start.
 */
export async function continueWal(db: GoldenDatabase, slot: string, log: UnreadLog): Promise<void> {
  const lsnOf = (position: string): string => position.split(':')[0] ?? '';
  const pass = async (position: string): Promise<void> => {
    const isBefore = `select 1 where pg_current_wal_lsn() <= '${lsnOf(position)}'`;
    while ((await db.run(isBefore)).length > 0) await db.switchWal();
  };
  await pass(log.after);
  await db.untilSlotsAreFree();
  await db.run(`select pg_replication_slot_advance('${slot}', '${lsnOf(log.after)}')`);
  for (const { insert } of log.events) await db.run(insert);
  await pass(log.through);
}

/**
 * The server becomes a promoted replica that has purged its binlog up to the start of the unread log. Its events keep their
 * GTIDs, and the transactions between them are left without rows. MySQL also keeps the last transaction that was read, as the server of
 * an upgrade does. A log that begins exactly behind it could follow files without GTIDs, which is a doubt.
 */
export async function continueBinlog(db: GoldenDatabase, log: UnreadLog): Promise<void> {
  const statements = db.kind === 'mysql' ? mysqlLog(log) : mariadbLog(log);
  await withConnection(db.url, async (connection) => {
    for (const statement of statements) await connection.query(statement);
  });
}

function mysqlLog(log: UnreadLog): string[] {
  const { origin, number } = lastGtid(log.after);
  const [, , , gtid = '', executed = ''] = log.after.split(';');
  return [
    'create table if not exists other_writes (n int)',
    'reset binary logs and gtids',
    `set global gtid_purged = gtid_subtract('${[executed, gtid].filter(Boolean).join()}', '${origin}:${String(number)}')`,
    ...[null, ...transactions(log)].flatMap((insert, index) => [
      `set gtid_next = '${origin}:${String(number + index)}'`,
      'begin',
      // An empty transaction of another server would look like a skipped one.
      insert ?? 'insert into other_writes values (1)',
      'commit',
    ]),
  ];
}

function mariadbLog(log: UnreadLog): string[] {
  const { origin, number } = lastGtid(log.after);
  return [
    'reset master',
    `set global gtid_binlog_state = '${origin}-${String(number)}'`,
    `set session server_id = ${origin.split('-')[1] ?? ''}`,
    // MariaDB logs no empty transaction.
    ...transactions(log).map((insert) => insert ?? 'flush status'),
  ];
}

/** The insert of each transaction of the unread log; null for one without an event. */
function transactions({ after, events, through }: UnreadLog): (string | null)[] {
  const first = lastGtid(after).number + 1;
  return Array.from(
    { length: lastGtid(through).number - first + 1 },
    (_, index) => events.find(({ position }) => lastGtid(position).number === first + index)?.insert ?? null,
  );
}

/** The newest transaction at a position of a log that one server has written: `<uuid>:1-7` on MySQL, `0-<id>-7` on MariaDB. */
function lastGtid(position: string): { readonly origin: string; readonly number: number } {
  const [, , , gtid = '', executed = ''] = position.split(';');
  const [, origin = '', number] = /^([^:]+)(?::|:\d+-|-)(\d+)$/.exec(gtid || executed) ?? [];
  return { origin, number: Number(number) };
}
