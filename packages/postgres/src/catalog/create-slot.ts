import { randomUUID } from 'node:crypto';
import { StartOverError, TransactionWait } from '@strandline/source-kit';
import { invariant, type Logger } from '@strandline/core';
import { codeOf, endClient, postgresLiteral, quoteName } from '@strandline/sql';
import type pg from 'pg';
import { changeSetting } from '../config/advice.js';
import { awaitedTransaction } from './awaited-transaction.js';
import { readServer, replicationRemedy } from './server.js';
import { readService } from './service.js';
import { untilTransactionsEnded } from './visible-commits.js';
import { PostgresSourceError } from '../config/errors.js';
import { readBackendPid, withoutTimeout, type Connector } from '../connection/connection.js';
import { parseLsn, type Lsn } from '../position/lsn.js';

/** Milliseconds that slot creation may wait before a warning is logged, and between looks at what it waits for. */
const WARN_AFTER = 5_000;

/** The statement with which an operator creates the slot. */
export function createSlotStatement(name: string, version: number): string {
  return `select pg_create_logical_replication_slot('${name}', 'pgoutput'${version >= 170_000 ? ', failover => true' : ''});`;
}

/** The longest name that a slot may have. */
const NAME_LIMIT = 63;
const SUFFIX = 8;

export function temporarySlotName(slot: string): string {
  return `${slot.slice(0, NAME_LIMIT - SUFFIX - 2)}_r${randomUUID().slice(0, SUFFIX)}`;
}

interface CreatedSlot {
  /** Transactions that commit from here on are in the stream. */
  readonly consistentPoint: Lsn;
  /** The name of the exported snapshot: it sees the earlier commits. Valid while the creating session stays idle, for at most `scanLease`. */
  readonly snapshotName: string | null;
  /** Ends the session that exports the snapshot. */
  release(): Promise<void>;
}

/**
 * Creates the slot. The server first waits for all open transactions, without a limit. Aborting `signal` terminates the
 * backend, which would otherwise finish and leave a slot that retains WAL.
 */
export async function createSlot(
  {
    connector,
    slot: name,
    log,
  }: { readonly connector: Connector; readonly slot: string; readonly log: Logger },
  sql: pg.Client,
  { snapshot, version }: { readonly snapshot: boolean; readonly version: number },
  signal: AbortSignal,
): Promise<CreatedSlot> {
  const client = await connector.replication();
  const release = (): Promise<void> => endClient(client);
  try {
    // From version 17, standbys with sync_replication_slots keep a copy of a failover slot.
    const options =
      version >= 170_000
        ? `LOGICAL pgoutput (SNAPSHOT '${snapshot ? 'export' : 'nothing'}', FAILOVER true)`
        : `LOGICAL pgoutput ${snapshot ? 'EXPORT_SNAPSHOT' : 'NOEXPORT_SNAPSHOT'}`;
    const created = await createSlotOn(client, { name, options, sql, log, signal });
    if (!snapshot) {
      await release();
      await untilTransactionsEnded({ log, signal }, sql);
    }
    return { ...created, release };
  } catch (error) {
    await release();
    throw error;
  }
}

/** Call it first in a repeatable read transaction. Throws `StartOverError` if the server has ended the exporting session. */
export async function importSnapshot(sql: pg.Client, name: string): Promise<void> {
  await sql.query(`set transaction snapshot ${postgresLiteral(name)}`).catch((cause: unknown) => {
    // invalid_parameter_value, undefined_object or object_not_in_prerequisite_state, depending on the version and the moment
    if (!/^(22023|42704|55000)$/.test(codeOf(cause))) throw cause;
    throw new StartOverError('the exported snapshot has expired', { cause });
  });
}

/** Creates a slot on an existing replication session. */
export async function createSlotOn(
  client: pg.Client,
  {
    name,
    options,
    sql,
    log,
    signal,
  }: {
    readonly name: string;
    readonly options: string;
    readonly sql: pg.Client;
    readonly log: Logger;
    readonly signal: AbortSignal;
  },
): Promise<Omit<CreatedSlot, 'release'>> {
  const pid = await readBackendPid(client);
  const abort = (): void => {
    sql.query('select pg_terminate_backend($1)', [pid]).catch(() => undefined);
  };
  signal.addEventListener('abort', abort, { once: true });
  const wait = new TransactionWait(
    log,
    { slot: name },
    'waiting for open transactions to end before the slot can be created',
  );
  const looks = setInterval(() => {
    void awaitedTransaction(sql, { waiter: pid }).then((awaited) => {
      wait.report(awaited);
    });
  }, WARN_AFTER);
  try {
    signal.throwIfAborted();
    const { rows } = await client.query<Record<string, string | null>>(
      withoutTimeout(`CREATE_REPLICATION_SLOT ${quoteName(name)} ${options}`),
    );
    const consistentPoint = parseLsn(rows[0]?.['consistent_point'] ?? '');
    invariant(consistentPoint !== null, 'the server returned no consistent point for the new slot');
    return { consistentPoint, snapshotName: rows[0]?.['snapshot_name'] ?? null };
  } catch (cause) {
    throw await slotCreationError(sql, name, cause);
  } finally {
    clearInterval(looks);
    wait.end();
    signal.removeEventListener('abort', abort);
  }
}

async function slotCreationError(sql: pg.Client, name: string, cause: unknown): Promise<unknown> {
  switch (codeOf(cause)) {
    case '53400':
      return new PostgresSourceError(
        'PG_SLOT_LIMIT',
        `Cannot create the replication slot ${name}: all slots allowed by max_replication_slots are in use.`,
        'Drop an unused slot. To list them: select slot_name, active from pg_replication_slots; Or raise the limit: ' +
          changeSetting(
            await readService(sql),
            'max_replication_slots',
            String((await readServer(sql)).maxSlots + 10),
            true,
          ),
        { cause },
      );
    case '42501':
      return new PostgresSourceError(
        'PG_PRIVILEGE',
        `This user may not create the replication slot ${name}.`,
        await replicationRemedy(sql),
        { cause },
      );
    default:
      return cause;
  }
}
