import {
  fail,
  failWith,
  pass,
  StrandlineError,
  UNCHECKED_SERVERS,
  warn,
  type DiagnosisRequest,
  type Finding,
  type Verdict,
} from '@strandline/core';
import type { DiagnosticQueries } from '@strandline/source-kit';
import { codeOf, endClient, postgresErrorKind, quoteName } from '@strandline/sql';
import { canDecode } from '../catalog/server.js';
import type pg from 'pg';
import { temporarySlotName } from '../catalog/create-slot.js';
import { changeSetting } from '../config/advice.js';
import { raisedLimit, roomFor, useOf } from '../config/requirements.js';
import type { SessionRequest } from '../continuity/session-request.js';
import { FLUSH_LOG } from '../catalog/wal.js';
import { FreshSlot, SlotCopy } from '../reader/temporary-slot.js';
import type { PostgresFacts } from './facts.js';

/** Milliseconds for which a new slot waits for an open transaction. The server has accepted the request by then. */
const OPEN_TRANSACTION_WAIT = 100;
const LOCK_NOT_AVAILABLE = '55P03';

type Attempt = Pick<DiagnosisRequest, 'readsTable' | 'signal'> & { readonly facts: PostgresFacts };

/** Tries what a first start, a replay and `verify` do with the log. The pipeline's own slot is not touched. */
export async function attemptLog(
  sql: pg.Client,
  request: SessionRequest,
  { facts, signal, readsTable = false }: Attempt,
  queries: DiagnosticQueries,
): Promise<readonly Finding[]> {
  const { server, replication, slots, config, offset } = facts;
  // Other checks report each of these.
  if ('code' in replication || !('answer' in slots) || server.inRecovery || !canDecode(server)) return [];
  const { used, ours } = slots.answer;
  const spare = server.maxSlots - used - roomFor([useOf(ours)]).slots;
  return queries.attempt([
    {
      /** Before the first start, the role can create a logical slot. */
      check: 'postgres-stream',
      why: 'The first start creates a logical replication slot.',
      // The last free slot is left to a pipeline that may be starting.
      isDue: ours === null && offset === null && config.create && spare > 0,
      run: () => streamVerdict(sql, request, signal),
    },
    {
      /** With `history` or `prune`, the role may copy a slot, and one is free for the copy. */
      check: 'postgres-replay',
      why: "A replay and verify read the unsettled log from a temporary copy of the pipeline's slot.",
      isDue: readsTable,
      run: () => replayVerdict(sql, request, facts, spare),
    },
    {
      /** With `history` or `prune`, the role may call `pg_logical_emit_message`. */
      check: 'postgres-verify',
      why: 'Verify and prune commit an empty logical message, so that the end of the log can be read.',
      isDue: readsTable,
      run: () => verifyVerdict(sql, server),
    },
  ]);
}

async function streamVerdict(
  sql: pg.Client,
  { connector, slot: name, log }: SessionRequest,
  signal: AbortSignal,
): Promise<Verdict> {
  const client = await connector.replication();
  try {
    await client.query(`set lock_timeout = ${String(OPEN_TRANSACTION_WAIT)}`);
    const slot = new FreshSlot(name, { sql, log, signal });
    await slot.create(client);
    // The end of the session would drop it too, but only after the command has returned.
    await client.query(`DROP_REPLICATION_SLOT ${quoteName(slot.name)}`);
    return pass('a temporary slot was created and dropped');
  } catch (error) {
    if (codeOf(error) === LOCK_NOT_AVAILABLE)
      return pass('the server accepts a new slot; creating it waits for the transactions that are open');
    if (error instanceof StrandlineError && error.code === 'PG_PRIVILEGE')
      return failWith(error as StrandlineError);
    throw error;
  } finally {
    await endClient(client);
  }
}

/** Copies a slot that does not exist. The server checks every privilege before it looks for the original. */
async function replayVerdict(
  sql: pg.Client,
  { slot, config }: SessionRequest,
  { server, service }: PostgresFacts,
  spare: number,
): Promise<Verdict> {
  const copy = new SlotCopy({ slot: temporarySlotName(slot), from: null, deadline: config.silenceTimeout });
  try {
    await copy.create(sql);
  } catch (error) {
    if (postgresErrorKind(error) === 'privilege')
      return deniedFunction(error, 'pg_copy_logical_replication_slot(name, name, boolean)', server.role);
    if (!(error instanceof StrandlineError)) throw error;
  }
  return spare > 0
    ? pass(`${server.role} may copy a slot, and a slot is free for the copy`)
    : warn(
        `no replication slot is free beside the pipeline's (max_replication_slots ${String(server.maxSlots)}), and after a failover delivery waits for one`,
        changeSetting(service, 'max_replication_slots', String(raisedLimit(server.maxSlots)), true),
      );
}

/** The server checks the privilege on a function before it produces a row, so nothing is written. */
async function verifyVerdict(sql: pg.Client, { role, version }: PostgresFacts['server']): Promise<Verdict> {
  try {
    await sql.query(`${FLUSH_LOG} limit 0`);
    return pass(`${role} may flush the log`);
  } catch (error) {
    if (postgresErrorKind(error) !== 'privilege') throw error;
    const flush = version >= 170_000 ? ', boolean' : '';
    return deniedFunction(error, `pg_logical_emit_message(boolean, text, text${flush})`, role);
  }
}

function deniedFunction(error: unknown, signature: string, role: string): Verdict {
  const verdict = fail(
    `${(error as Error).message}: verify and replays cannot read the log, and a new server's log cannot be checked`,
    `grant execute on function pg_catalog.${signature} to ${role}; -- as a superuser`,
  );
  return { ...verdict, doubt: UNCHECKED_SERVERS };
}
