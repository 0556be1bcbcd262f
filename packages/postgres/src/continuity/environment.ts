import { createHash } from 'node:crypto';
import type { IdentifiedDatabase, SourceIdentity } from '@strandline/core';
import { DATABASE_PLACE, SERVER_START } from '@strandline/sql';
import type pg from 'pg';
import { selectRow, selectRows } from '../catalog/query.js';
import { inspectServer, readSupportedServer } from '../catalog/server.js';
import { readSlots } from '../catalog/slot.js';
import { serverNameOf, type PostgresConfig } from '../config/config.js';
import { isTransient } from '../connection/connect-errors.js';
import { withSession, type Connector } from '../connection/connection.js';

const NAME_LIMIT = 63;

/** `SourceDatabase.identify`. Standbys share the system identifier, so a failover changes nothing. */
export async function identifyDatabase(
  connector: Connector,
  sql: pg.Client,
  { slot }: PostgresConfig,
): Promise<IdentifiedDatabase> {
  const { name, place, user, started } = await selectRow<
    Record<'name' | 'place' | 'user' | 'started', string>
  >(
    sql,
    `select current_database() as name, ${DATABASE_PLACE.postgres} as place, session_user as user, ${SERVER_START} as started`,
  );
  const server = await readSystemIdentifier(connector, sql);
  return {
    name,
    place,
    user,
    server,
    runningServer: started,
    seed: { identity: { source: 'postgres', system: server, database: name }, watermark: '' },
    // A renamed database takes its SQL store along, so it needs no recognition here.
    relate: ({ identity: { database, system } }) =>
      Promise.resolve(database !== name ? 'other' : system === server ? 'same' : 'former'),
    // An administrator may have created a named slot for a new pipeline. Its first start resumes there too.
    showsStart: async (pipeline) =>
      slot === null &&
      (
        await withSession(connector, (later) =>
          readSupportedServer(connector, later).then(() => readSlots(later)),
        )
      ).some((one) => one.name === serverNameOf(pipeline) && one.isInThisDatabase),
    // Nothing has been decoded from a slot that was created in advance, as by Patroni.
    usedSlot: (pipeline) =>
      withSession(connector, async (later) => {
        await readSupportedServer(connector, later);
        const [used] = await selectRows<{ name: string }>(
          later,
          `select slot_name as name from pg_replication_slots join pg_stat_replication_slots using (slot_name)
           where slot_name = $1 and database = current_database() and total_txns > 0`,
          [slotInDatabase(pipeline, name)],
        );
        return slot === null ? (used?.name ?? null) : null;
      }),
  };
}

/** `IdentifiedDatabase.runningServer`. A physical copy differs from its original in little but the microsecond of its start. */
export async function readRunningServer(sql: pg.Client): Promise<string> {
  return (await selectRow<{ started: string }>(sql, `select ${SERVER_START} as started`)).started;
}

/** A managed service may revoke the function. A replication session tells the same, but takes another login. */
async function readSystemIdentifier(connector: Connector, sql: pg.Client): Promise<string> {
  try {
    const query = 'select system_identifier::text as id from pg_control_system()';
    return String(BigInt.asUintN(64, BigInt((await selectRow<{ id: string }>(sql, query)).id)));
  } catch (error) {
    if (isTransient(error)) throw error;
    return (await inspectServer(connector, sql)).systemIdentifier;
  }
}

/**
 * The name of a new slot, such as `strandline_orders__shop`. The databases of a server share one set of slot names.
 * A name that must be shortened or respelled ends with a hash, so that `shop-dev` and `shop_dev` stay apart.
 */
export function slotInDatabase(pipeline: string, database: string): string {
  const name = `${serverNameOf(pipeline)}__${database}`;
  const spelled = name.toLowerCase().replaceAll(/[^a-z0-9_]/g, '_');
  if (spelled === name && name.length <= NAME_LIMIT) return name;
  const hash = createHash('sha256').update(name).digest('hex').slice(0, 8);
  return `${spelled.slice(0, NAME_LIMIT - hash.length - 1)}_${hash}`;
}

/**
 * The slot of a pipeline. An existing pipeline keeps its name, also while a failover has lost the slot, and after
 * its database was renamed. A copy of the database has the same record but not the slot, and gets a name of its own.
 * If the copy has also taken the original's name, the original keeps the slot of that name, so the copy's ends with its OID.
 *
 * @param savedIdentity is asked only if the server's slots do not decide
 */
export async function chooseSlot(
  sql: pg.Client,
  { database }: { readonly database: string },
  pipeline: string,
  savedIdentity: () => Promise<SourceIdentity | null>,
): Promise<string> {
  const slots = await readSlots(sql);
  const isHere = (name: string): boolean | undefined =>
    slots.find((slot) => slot.name === name)?.isInThisDatabase;
  const { oid } = await selectRow<{ oid: string }>(
    sql,
    'select oid::text from pg_database where datname = current_database()',
  );
  const [usual, spare] = [
    slotInDatabase(pipeline, database),
    slotInDatabase(pipeline, `${database}__${oid}`),
  ];
  const fresh = isHere(usual) === false ? spare : usual;
  const [found, other] = [usual, spare, serverNameOf(pipeline)].filter((name) => isHere(name) === true);
  if (found !== undefined && other === undefined) return found;
  const saved = await savedIdentity();
  const recorded = saved?.['slot'];
  return recorded !== undefined && (isHere(recorded) ?? saved?.['database'] === database) ? recorded : fresh;
}
